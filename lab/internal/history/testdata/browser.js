// Runs inside the report page. Checks that all text is legible and that the controls work, and
// posts the results to the test.
const errors = [];
addEventListener("error", e => errors.push(e.message));
addEventListener("unhandledrejection", e => errors.push(String(e.reason)));

addEventListener("load", async () => {
  const found = {Errors: errors, Width: innerWidth, Wide: document.documentElement.scrollWidth, Unreadable: [], Saved: {}};
  try {
    for (const svg of document.querySelectorAll(".figure svg")) unreadable(svg, found.Unreadable);
    const locks = document.querySelector("[data-locks]");
    locks.value = 1;
    locks.dispatchEvent(new Event("change", {bubbles: true}));
    found.Shown = [...locks.closest("article").querySelectorAll(".figure")].map(f => f.offsetHeight > 0);
    for (const type of ["svg", "png"]) found.Saved[type] = await saved(type);
  } catch (e) { errors.push(String(e)); }
  await fetch("/found", {method: "POST", body: JSON.stringify(found)});
});

// unreadable collects labels that are clipped or overlap.
function unreadable(svg, all) {
  const paper = svg.viewBox.baseVal;
  const texts = [...svg.querySelectorAll("text")].map(t => ({text: t.textContent, box: t.getBBox()}));
  texts.forEach(({text, box}, i) => {
    if (box.x < 0 || box.x + box.width > paper.width || box.y + box.height > paper.height) all.push(`"${text}" leaves the drawing`);
    for (const other of texts.slice(i + 1)) {
      const across = Math.min(box.x + box.width, other.box.x + other.box.width) - Math.max(box.x, other.box.x);
      const down = Math.min(box.y + box.height, other.box.y + other.box.height) - Math.max(box.y, other.box.y);
      if (across > 2 && down > 4) all.push(`"${text}" lies on "${other.text}"`);
    }
  });
}

// saved presses a button and returns the file that the browser would have written.
function saved(type) {
  return new Promise(done => {
    let file;
    const url = URL.createObjectURL;
    URL.createObjectURL = blob => { file = blob; return url.call(URL, blob); };
    HTMLAnchorElement.prototype.click = function () {
      const reader = new FileReader();
      reader.onload = () => done({Name: this.download, Data: reader.result.split(",")[1]});
      reader.readAsDataURL(file);
    };
    document.querySelector(`[data-save=${type}]`).click();
  });
}
