package history

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	maxUnfoldedRows = 48 // diagrams up to this length are not folded
	maxPerStyle     = 6  // violations, rejections and failed calls to keep, each
	previewRows     = 8  // rows to keep if nothing notable happened
)

// fold shortens a long diagram by replacing each stretch of routine rows with a summary.
func (d *diagram) fold() *diagram {
	if len(d.rows) <= maxUnfoldedRows {
		return d
	}
	keep := d.notableRows()
	f := &diagram{lanes: d.lanes, bars: d.bars}
	for i := 0; i < len(d.rows); {
		end := i
		for end < len(d.rows) && !keep[end] {
			end++
		}
		switch {
		case end == i:
			f.rows = append(f.rows, d.rows[i])
			i++
		case end-i <= 2: // too short to be worth a summary
			f.rows = append(f.rows, d.rows[i:end]...)
			i = end
		default:
			f.rows = append(f.rows, summarize(d.rows[i:end]))
			i = end
		}
	}
	f = f.withoutIdleLanes()
	f.unfolded = d
	return f
}

// notableRows selects the rows to keep: the first few anomalies, all rows of the leases involved,
// and the faults that overlap those leases.
func (d *diagram) notableRows() []bool {
	keep := make([]bool, len(d.rows))
	holders := map[string]bool{}
	seen := map[style]int{}
	for i, r := range d.rows {
		switch r.style {
		case styleViolation, styleRejected, styleUnknown:
			if seen[r.style]++; seen[r.style] <= maxPerStyle {
				keep[i] = true
				holders[r.holder] = true
				holders[d.otherHolderBefore(i)] = true
			}
		}
	}
	for i, r := range d.rows {
		if r.holder != "" && holders[r.holder] {
			keep[i] = true
		}
	}
	d.keepOverlappingFaults(keep)
	if !slices.Contains(keep, true) {
		for i := range previewRows {
			keep[i] = true
		}
	}
	return keep
}

// keepOverlappingFaults also keeps the start and end of each fault that hit a lane while a kept
// holder was using it.
func (d *diagram) keepOverlappingFaults(keep []bool) {
	type use struct {
		lane   int
		holder string
	}
	first, last := map[use]time.Duration{}, map[use]time.Duration{}
	for i, r := range d.rows {
		if !keep[i] {
			continue
		}
		for _, u := range []use{{r.from, r.holder}, {r.to, r.holder}} {
			if _, ok := first[u]; !ok {
				first[u] = r.at
			}
			last[u] = r.at
		}
	}
	overlaps := func(b bar) bool {
		for u := range first {
			if u.lane == b.lane && b.from <= last[u] && b.to >= first[u] {
				return true
			}
		}
		return false
	}
	for _, b := range d.bars {
		if b.kind != faulty || !overlaps(b) {
			continue
		}
		for i, r := range d.rows {
			atEdge := r.at == b.from || r.at == b.to
			if atEdge && r.style == styleFault && r.from == b.lane {
				keep[i] = true
			}
		}
	}
}

// otherHolderBefore returns the nearest holder above row i that differs from the row's own.
func (d *diagram) otherHolderBefore(i int) string {
	for j := i - 1; j >= 0; j-- {
		if h := d.rows[j].holder; h != "" && h != d.rows[i].holder {
			return h
		}
	}
	return ""
}

// summarize returns one row that counts rows by style.
func summarize(rows []row) row {
	count := map[style]int{}
	for _, r := range rows {
		count[r.style]++
	}
	var parts []string
	for _, part := range []struct {
		style     style
		one, many string
	}{
		{styleViolation, "violation", "violations"},
		{styleWrite, "write", "writes"},
		{styleRejected, "rejection", "rejections"},
		{styleUnknown, "failed call", "failed calls"},
		{styleFault, "fault or loss", "faults and losses"},
		{stylePlain, "other step", "other steps"},
	} {
		switch n := count[part.style]; {
		case n == 1:
			parts = append(parts, "1 "+part.one)
		case n > 1:
			parts = append(parts, fmt.Sprint(n, " ", part.many))
		}
	}
	begins, ends := rows[0].at, rows[len(rows)-1].at
	return row{at: begins, style: styleFolded, text: fmt.Sprintf("%s: %s", formatDuration(ends-begins), strings.Join(parts, ", "))}
}

// withoutIdleLanes returns a copy of d without the lanes that no row touches.
func (d *diagram) withoutIdleLanes() *diagram {
	used := make([]bool, len(d.lanes))
	for _, r := range d.rows {
		if r.style != styleFolded {
			used[r.from], used[r.to] = true, true
		}
	}
	newIndex := make([]int, len(d.lanes))
	f := &diagram{}
	for i, name := range d.lanes {
		newIndex[i] = -1
		if used[i] {
			newIndex[i] = len(f.lanes)
			f.lanes = append(f.lanes, name)
		}
	}
	for _, r := range d.rows {
		if r.style != styleFolded {
			r.from, r.to = newIndex[r.from], newIndex[r.to]
		}
		f.rows = append(f.rows, r)
	}
	for _, b := range d.bars {
		if b.lane = newIndex[b.lane]; b.lane >= 0 {
			f.bars = append(f.bars, b)
		}
	}
	return f
}
