document.addEventListener("change", event => {
  if (!event.target.matches("[data-locks]")) return;
  event.target.closest("article").querySelectorAll(".figure").forEach((figure, i) => { figure.hidden = i != event.target.value; });
});

document.addEventListener("click", async event => {
  const button = event.target;
  if (button.matches("[data-copy]")) {
    const code = button.previousElementSibling;
    getSelection().selectAllChildren(code);
    // Some browsers deny clipboard access to local files. The user can still copy the selection.
    try { await navigator.clipboard.writeText(code.textContent); button.textContent = "Copied"; } catch { button.textContent = "Selected"; }
  }
  if (button.matches("[data-save]")) save(button.closest("article"), button.dataset.save);
});

// save downloads the visible diagram with its style sheet embedded.
async function save(article, type) {
  const svg = article.querySelector(".figure:not([hidden]) svg").cloneNode(true);
  const style = document.createElementNS(svg.namespaceURI, "style");
  style.textContent = drawingStyle;
  svg.prepend(style);
  let file = new Blob([new XMLSerializer().serializeToString(svg)], {type: "image/svg+xml"});
  if (type == "png") file = await raster(file, svg.viewBox.baseVal);
  const link = document.createElement("a");
  link.href = URL.createObjectURL(file);
  link.download = `piton-${article.id}.${type}`;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 10000);
}

async function raster(file, box) {
  const image = new Image();
  image.src = URL.createObjectURL(file);
  await image.decode();
  const canvas = document.createElement("canvas");
  canvas.width = 2 * box.width;
  canvas.height = 2 * box.height;
  canvas.getContext("2d").drawImage(image, 0, 0, canvas.width, canvas.height);
  return new Promise(done => canvas.toBlob(done, "image/png"));
}
