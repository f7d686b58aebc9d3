package fault

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Parse reads a plan. Its error says in one line which fault is wrong, and what to
// write instead.
func Parse(text string) (Plan, error) {
	var p Plan
	for step := range strings.SplitSeq(strings.ReplaceAll(text, "\n", ";"), ";") {
		if strings.TrimSpace(step) == "" {
			continue
		}
		var s Step
		for one := range strings.SplitSeq(step, ",") {
			f, err := parseFault(one)
			if err != nil {
				return nil, fmt.Errorf("fault %q: %w", strings.TrimSpace(one), err)
			}
			s = append(s, f)
		}
		p = append(p, s)
	}
	if len(p) == 0 {
		return nil, errors.New("there is no fault in it; write one, as pause worker 1 for 4s")
	}
	return p, nil
}

// words are what is left to read of one fault.
type words []string

// take reads the given words, or none of them.
func (w *words) take(text string) bool {
	given := strings.Fields(text)
	if len(*w) < len(given) {
		return false
	}
	for i, word := range given {
		if !strings.EqualFold((*w)[i], word) {
			return false
		}
	}
	*w = (*w)[len(given):]
	return true
}

func (w *words) next() string {
	if len(*w) == 0 {
		return ""
	}
	word := (*w)[0]
	*w = (*w)[1:]
	return word
}

func parseFault(text string) (Fault, error) {
	w := words(strings.Fields(text))
	f := Fault{Target: Coordinator}
	for _, k := range kinds {
		if w.take(string(k)) {
			f.Kind = k
			break
		}
	}
	var err error
	switch f.Kind {
	case "":
		var known []string
		for _, k := range kinds {
			known = append(known, string(k))
		}
		return f, fmt.Errorf("there is no such fault; the faults are %s", strings.Join(known, ", "))
	case Pause, Kill:
		err = f.parseTarget(&w)
	case Partition:
		err = f.parsePartition(&w)
	case Skew:
		err = f.parseSkew(&w)
	case Delay:
		f.By, err = parseDuration(w.next(), "delay 200ms")
	}
	if err == nil && f.OnLink() && w.take("between") {
		err = f.parseEnds(&w)
	}
	if err == nil && f.Lasts() && w.take("for") {
		f.For, err = parseDuration(w.next(), f.String()+" for 4s")
	}
	if err == nil && len(w) > 0 {
		if w[0] == "for" {
			return f, errors.New("it is over at once; leave out for")
		}
		return f, fmt.Errorf("what is %q? Write %s", strings.Join(w, " "), f)
	}
	return f, err
}

func (f *Fault) parseTarget(w *words) error {
	for _, p := range []Party{Coordinator, Storage} {
		if w.take(string(p)) {
			f.Target = p
			return nil
		}
	}
	f.Target = Worker
	if err := f.parseWorker(w); err != nil {
		return fmt.Errorf("whom? Write %s worker 1, coordinator or storage", f.Kind)
	}
	return nil
}

func (f *Fault) parseWorker(w *words) error {
	if !w.take(string(Worker)) {
		return errors.New("no worker")
	}
	n, err := strconv.Atoi(w.next())
	if err != nil || n < 1 || n > 1000 {
		return errors.New("no number of a worker")
	}
	f.Worker = n
	return nil
}

func (f *Fault) parsePartition(w *words) error {
	if f.parseWorker(w) != nil || !w.take("from") || !f.parseServer(w) {
		return errors.New("write partition worker 1 from coordinator, or from storage")
	}
	return nil
}

func (f *Fault) parseServer(w *words) bool {
	for _, p := range []Party{Coordinator, Storage} {
		if w.take(string(p)) {
			f.Target = p
			return true
		}
	}
	return false
}

// parseEnds reads what comes after between.
func (f *Fault) parseEnds(w *words) error {
	all := w.take("workers")
	if !all && f.parseWorker(w) != nil || !w.take("and") || !f.parseServer(w) {
		return errors.New("write between worker 1 and coordinator, between workers and storage")
	}
	return nil
}

func (f *Fault) parseSkew(w *words) error {
	w.take(string(Coordinator))
	by, err := time.ParseDuration(w.next())
	if err != nil || by == 0 || by.Abs() > Longest {
		return fmt.Errorf("by how much? Write skew coordinator +60s, or -60s; at most %s", short(Longest))
	}
	f.By = by
	return nil
}

func parseDuration(word, example string) (time.Duration, error) {
	d, err := time.ParseDuration(word)
	if err != nil || d <= 0 || d > Longest {
		return 0, fmt.Errorf("%q is no duration from 1ns to %s; write %s", word, short(Longest), example)
	}
	return d, nil
}
