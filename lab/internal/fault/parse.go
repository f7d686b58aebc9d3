package fault

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Parse parses a plan. Keywords are case-insensitive, and a newline acts as a semicolon.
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
		return nil, errors.New("no faults given; use a plan such as 'pause worker 1 for 4s'")
	}
	return p, nil
}

// words is the unparsed remainder of a fault.
type words []string

// accept consumes the words of text if they come next, and reports whether it did.
func (w *words) accept(text string) bool {
	given := strings.Fields(text)
	if len(*w) < len(given) || !slices.EqualFunc((*w)[:len(given)], given, strings.EqualFold) {
		return false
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
		if w.accept(string(k)) {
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
		return f, fmt.Errorf("unknown fault; use one of %s", strings.Join(known, ", "))
	case Pause, Kill:
		err = f.parseTarget(&w)
	case Partition:
		err = f.parsePartition(&w)
	case Skew:
		err = f.parseSkew(&w)
	case Delay:
		f.By, err = parseDuration(w.next(), "delay 200ms")
	}
	if err == nil && f.IsNetwork() && w.accept("between") {
		err = f.parseEndpoints(&w)
	}
	if err == nil && f.HasDuration() && w.accept("for") {
		f.For, err = parseDuration(w.next(), f.String()+" for 4s")
	}
	if err == nil && len(w) > 0 {
		if w[0] == "for" {
			return f, errors.New(`this fault is instantaneous; remove "for"`)
		}
		return f, fmt.Errorf("unexpected %q; use %s", strings.Join(w, " "), f)
	}
	return f, err
}

func (f *Fault) parseTarget(w *words) error {
	if f.parseServer(w) {
		return nil
	}
	f.Target = Worker
	if !f.parseWorker(w) {
		return fmt.Errorf("invalid target; use %s worker 1, coordinator or storage", f.Kind)
	}
	return nil
}

func (f *Fault) parseWorker(w *words) bool {
	if !w.accept(string(Worker)) {
		return false
	}
	n, err := strconv.Atoi(w.next())
	f.Worker = n
	return err == nil && n >= 1 && n <= 1000
}

func (f *Fault) parsePartition(w *words) error {
	if !f.parseWorker(w) || !w.accept("from") || !f.parseServer(w) {
		return errors.New("use partition worker 1 from coordinator, or from storage")
	}
	return nil
}

func (f *Fault) parseServer(w *words) bool {
	for _, p := range []Target{Coordinator, Storage} {
		if w.accept(string(p)) {
			f.Target = p
			return true
		}
	}
	return false
}

// parseEndpoints parses what follows "between".
func (f *Fault) parseEndpoints(w *words) error {
	hasClient := w.accept("workers") || f.parseWorker(w)
	if !hasClient || !w.accept("and") || !f.parseServer(w) {
		return errors.New("use between worker 1 and coordinator, or between workers and storage")
	}
	return nil
}

func (f *Fault) parseSkew(w *words) error {
	w.accept(string(Coordinator))
	by, err := time.ParseDuration(w.next())
	if err != nil || by == 0 || by.Abs() > maxDuration {
		return fmt.Errorf("invalid offset; use skew coordinator +60s or -60s, at most %s", formatDuration(maxDuration))
	}
	f.By = by
	return nil
}

func parseDuration(word, example string) (time.Duration, error) {
	d, err := time.ParseDuration(word)
	if err != nil || d <= 0 || d > maxDuration {
		return 0, fmt.Errorf("%q is not a duration from 1ns to %s; use %s", word, formatDuration(maxDuration), example)
	}
	return d, nil
}
