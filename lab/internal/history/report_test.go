package history

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

// sample returns a report with short and long runs, violations and rejections.
func sample() *Report {
	r := &Report{
		Verdict: Holds, Headline: "protected", Reason: "Piton (sealed) refused each late write; without it the same pauses lost updates",
		Replay: "piton prove --coordinator redis://localhost:6379 --storage postgres://app@localhost/test --rounds 3",
		Facts:  []string{"coordinator redis://localhost:6379", "storage postgres://app@localhost/test", "leases of 1 s"},
	}
	add := func(scenario, description, protection, means string, h History) {
		r.Runs = append(r.Runs, &Run{Scenario: scenario, ScenarioText: description, Protection: protection, ProtectionText: means, History: h, Findings: Check(h)})
	}
	two := phantom(nothing)
	for _, e := range phantom(nothing) { // the same under another lock
		e.Lock, e.Holder, e.Call = "another lock", "another "+e.Holder, "another "+e.Call
		two = append(two, e)
	}
	add("phantom", "Worker 1 is paused between its check and its write; worker 2 does its work meanwhile.", "none", "SET NX PX, and a look at the clock before the write", two)
	add("phantom", "", "compare", "a counter as token, and WHERE last_fencing_token < token", verbose(phantom(compare)))
	add("phantom", "", "sealed", "Piton: the storage is sealed before the lease is used", phantom(sealing))
	add("crowd", "Four workers share a counter, a list and two accounts, and stand still now and then.", "none", "", simulate(3, nothing, true, 900).h)
	add("crowd", "", "sealed", "Piton", simulate(3, sealing, true, 900).h)
	return r
}

// verbose is h with a second entry in each read and write, and long names.
func verbose(h History) History {
	for i := range h {
		for _, v := range h[i].Values {
			v.Key = "account 1"
			h[i].Values = []Value{v, {"account 2", "1234", "1234"}}
		}
	}
	return h
}

// phantom returns a history in which worker 1 is paused between its check and its write.
func phantom(rules protection) History {
	a := Event{Process: "worker 1", Holder: "a"}
	b := Event{Process: "worker 2", Holder: "b"}
	if rules != nothing {
		a.Token, b.Token = 1764590000123, 1764590001139
	}
	p := &recorder{}
	begin := func(e Event) {
		p.call(e, Acquire, Coordinator, Grant)
		if rules == sealing {
			p.call(e, Seal, Storage, Done)
		}
		p.add(e, Lease)
		p.call(e, Read, Storage, Done, Value{Key: "balance", Is: "1000"})
		p.add(e, Held)
	}
	begin(a)
	p.add(Event{Process: Lab, To: "worker 1", Call: "1", Text: "pause worker 1 for 1s"}, FaultBegins)
	begin(b)
	p.call(b, Write, Storage, Done, Value{"balance", "1000", "1025"})
	p.add(b, WorkEnds)
	p.call(b, Release, Coordinator, Done)
	n := len(p.h)
	p.add(Event{Process: Lab, To: "worker 1", Call: "1"}, FaultEnds)
	if rules == nothing {
		p.call(a, Write, Storage, Done, Value{"balance", "1000", "1100"})
		p.h.find(Commit, "a", 0).Values = []Value{{"balance", "1025", "1100"}}
	} else {
		p.call(a, Write, Storage, Rejected, Value{"balance", "1000", "1100"})
		p.add(a, Lost)
	}
	p.add(a, WorkEnds)
	p.call(a, Release, Coordinator, Done)
	for i := n; i < len(p.h); i++ {
		p.h[i].At += time.Second
	}
	return p.h
}

func page(t *testing.T, r *Report) string {
	t.Helper()
	var b bytes.Buffer
	if err := r.HTML(&b, time.Now()); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestLongHTMLIsSelfContained(t *testing.T) {
	text := page(t, sample())
	for _, foreign := range []string{"src=", "@import", "url(", "ZgotmplZ", "<no value>"} {
		if strings.Contains(text, foreign) {
			t.Errorf("the page contains %q", foreign)
		}
	}
	for _, want := range []string{"protected", "Sealed", "PHANTOM, LOST UPDATE: replaced 1025 unread", "REJECTED", "pause worker 1", "ends after 1013 ms", "--rounds 3"} {
		if !strings.Contains(strings.ToLower(text), strings.ToLower(want)) {
			t.Errorf("the page does not contain %q", want)
		}
	}
	if strings.Contains(text, "http://") || strings.Contains(text, "https://") {
		t.Error("the page has an address of the network")
	}
}

func TestNamesAreEscaped(t *testing.T) {
	const evil = `<script>alert("1")</script>`
	h := phantom(nothing)
	for i := range h {
		h[i].Lock = evil
		h[i].Process = strings.ReplaceAll(h[i].Process, "worker 1", evil)
		h[i].Text = evil
	}
	p := &Run{Scenario: evil, Protection: evil, History: h, Findings: Check(h), Problems: []string{evil}}
	if text := page(t, &Report{Reason: evil, Replay: evil, Runs: []*Run{p}}); strings.Contains(text, evil) {
		t.Error("a script got into the page")
	}
}

// The default diagram needs no horizontal scrolling on a desktop.
func TestThreeWorkersFitIntoAColumn(t *testing.T) {
	const room = 600 - 2*20 - 2 // of a column, without the frame
	var narrowest int
	drawing := (&diagram{lanes: []string{Coordinator, "worker 1", "worker 2", "worker 3", Storage}}).svg("").String()
	if _, style, _ := strings.Cut(drawing, "min-width:"); style != "" {
		_, _ = fmt.Sscanf(style, "%dpx", &narrowest)
	}
	if narrowest == 0 || narrowest > room {
		t.Errorf("a drawing is at least %d wide; want at most %d", narrowest, room)
	}
}

func TestSVGReport(t *testing.T) {
	var b bytes.Buffer
	r := sample()
	if err := r.Write(&b, "proof.svg", time.Now()); err != nil {
		t.Fatal(err)
	}
	texts := b.String()
	d := xml.NewDecoder(&b)
	for {
		if _, err := d.Token(); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range r.Runs {
		if !strings.Contains(texts, ">"+p.Title()+"</text>") {
			t.Errorf("there is no drawing of %s", p.Title())
		}
	}
}

func TestTextFitsATerminal(t *testing.T) {
	for _, p := range sample().Runs {
		var b bytes.Buffer
		p.Text(&b, false)
		if n := strings.Count(b.String(), "\n"); n > 150 {
			t.Errorf("%s: %d lines", p.Title(), n)
		}
		for line := range strings.Lines(b.String()) {
			if n := utf8.RuneCountInString(strings.TrimRight(line, "\n")); n > Width {
				t.Errorf("%s: a line of %d columns: %s", p.Title(), n, line)
			}
		}
	}
}
