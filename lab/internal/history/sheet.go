package history

import (
	"fmt"
	"html"
	"io"
	"strings"
	"time"
)

// Write writes r to a file of that name: drawings alone if it ends with .svg, else the page.
func (r *Report) Write(out io.Writer, name string, now time.Time) error {
	if strings.HasSuffix(strings.ToLower(name), ".svg") {
		return r.SVG(out)
	}
	return r.HTML(out, now)
}

// titleRoom is above each drawing of a sheet.
const titleRoom = 40

// SVG draws of each play the lock that has most to show, those of one scenario side by side.
func (r *Report) SVG(out io.Writer) error {
	var drawings strings.Builder
	x, y, width, height := 0, 0, 0, 0 // where the next one begins, and what all need
	for i, p := range r.Plays {
		if i > 0 && p.Scenario != r.Plays[i-1].Scenario {
			x, y = 0, height
		}
		locks := p.locks()
		if len(locks) == 0 {
			continue
		}
		drawn := scenes(p.History, p.Findings)[locks[0]].fold().svg(p.Title())
		fmt.Fprintf(&drawings, `<g transform="translate(%d %d)"><text class="title" x="%d" y="28">%s</text><g transform="translate(0 %d)">%s</g></g>`,
			x, y, timeRoom-8, html.EscapeString(p.Title()), titleRoom, drawn)
		x += drawn.width
		width, height = max(width, x), max(height, y+titleRoom+drawn.height)
	}
	_, err := fmt.Fprintf(out, `<svg xmlns="http://www.w3.org/2000/svg" class="drawing" viewBox="0 0 %d %d" width="%[1]d" height="%[2]d"><style>%[3]s</style><rect class="paper" width="%[1]d" height="%[2]d"/>%[4]s</svg>`,
		width, height, drawingCSS, drawings.String())
	return err
}
