package history

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// What is drawn of a long history.
const (
	fewRows = 48 // so many are drawn all
	most    = 6  // of each look that matters, the first ones are drawn, with all that was done under their leases
	first   = 8  // rows of a history in which nothing matters
)

// fold returns s with rows that matter, and one for each stretch of others.
func (s *scene) fold() *scene {
	if len(s.rows) <= fewRows {
		return s
	}
	keep := s.matters()
	f := &scene{lanes: s.lanes, bars: s.bars}
	for i := 0; i < len(s.rows); {
		end := i
		for end < len(s.rows) && !keep[end] {
			end++
		}
		switch {
		case end == i:
			f.rows = append(f.rows, s.rows[i])
			i++
		case end-i <= 2: // a fold would take as much room
			f.rows = append(f.rows, s.rows[i:end]...)
			i = end
		default:
			f.rows = append(f.rows, summary(s.rows[i:end]))
			i = end
		}
	}
	f = f.without()
	f.whole = s
	return f
}

// matters marks the rows to draw.
func (s *scene) matters() []bool {
	keep := make([]bool, len(s.rows))
	holders := map[string]bool{}
	seen := map[look]int{}
	for i, r := range s.rows {
		switch r.look {
		case harm, refused, unsure:
			if seen[r.look]++; seen[r.look] <= most {
				keep[i] = true
				holders[r.holder] = true
				holders[s.before(i)] = true // who followed it, or whom it followed
			}
		}
	}
	type acts struct {
		lane   int
		holder string
	}
	spans := map[acts][2]time.Duration{} // from the first to the last row that is kept
	for i, r := range s.rows {
		if keep[i] = keep[i] || r.holder != "" && holders[r.holder]; keep[i] {
			for _, lane := range []int{r.from, r.to} {
				a := acts{lane, r.holder}
				if _, known := spans[a]; !known {
					spans[a] = [2]time.Duration{r.at, r.at}
				}
				spans[a] = [2]time.Duration{spans[a][0], r.at}
			}
		}
	}
	for _, b := range s.bars {
		if b.kind != faulty {
			continue
		}
		met := false
		for a, span := range spans {
			met = met || a.lane == b.lane && b.from <= span[1] && b.to >= span[0]
		}
		for i, r := range s.rows {
			keep[i] = keep[i] || met && r.look == hit && r.from == b.lane && (r.at == b.from || r.at == b.to)
		}
	}
	if !slices.Contains(keep, true) {
		for i := range first {
			keep[i] = true
		}
	}
	return keep
}

// before is the holder of the nearest row above i that is another's.
func (s *scene) before(i int) string {
	for j := i - 1; j >= 0; j-- {
		if h := s.rows[j].holder; h != "" && h != s.rows[i].holder {
			return h
		}
	}
	return ""
}

// summary is the row that stands for others.
func summary(rows []row) row {
	count := map[look]int{}
	for _, r := range rows {
		count[r.look]++
	}
	var parts []string
	for _, part := range []struct {
		look      look
		one, many string
	}{
		{harm, "harmful write", "harmful writes"},
		{written, "write", "writes"},
		{refused, "refusal", "refusals"},
		{unsure, "call without answer", "calls without answer"},
		{hit, "fault or loss", "faults and losses"},
		{plain, "other step", "other steps"},
	} {
		switch n := count[part.look]; {
		case n == 1:
			parts = append(parts, "1 "+part.one)
		case n > 1:
			parts = append(parts, fmt.Sprint(n, " ", part.many))
		}
	}
	begins, ends := rows[0].at, rows[len(rows)-1].at
	return row{at: begins, look: folded, text: fmt.Sprintf("%s: %s", span(ends-begins), strings.Join(parts, ", "))}
}

// without leaves out the lanes of workers who do nothing in s.
func (s *scene) without() *scene {
	used := make([]bool, len(s.lanes))
	for _, r := range s.rows {
		if r.look != folded {
			used[r.from], used[r.to] = true, true
		}
	}
	place := make([]int, len(s.lanes))
	f := &scene{}
	for i, name := range s.lanes {
		place[i] = -1
		if used[i] {
			place[i] = len(f.lanes)
			f.lanes = append(f.lanes, name)
		}
	}
	for _, r := range s.rows {
		if r.look != folded {
			r.from, r.to = place[r.from], place[r.to]
		}
		f.rows = append(f.rows, r)
	}
	for _, b := range s.bars {
		if b.lane = place[b.lane]; b.lane >= 0 {
			f.bars = append(f.bars, b)
		}
	}
	return f
}
