package history

import (
	"fmt"
	"html"
	"io"
	"strings"
	"time"
)

// Write writes r as SVG if the file name ends in .svg, and as HTML otherwise.
func (r *Report) Write(out io.Writer, name string, now time.Time) error {
	if strings.HasSuffix(strings.ToLower(name), ".svg") {
		return r.SVG(out)
	}
	return r.HTML(out, now)
}

// titleHeight is the space above each diagram in an SVG report.
const titleHeight = 40

// SVG writes one diagram for each run, with the runs of a scenario side by side.
func (r *Report) SVG(out io.Writer) error {
	var drawings strings.Builder
	x, y := 0, 0 // position of the next diagram
	width, height := 0, 0
	for i, run := range r.Runs {
		if i > 0 && run.Scenario != r.Runs[i-1].Scenario {
			x, y = 0, height
		}
		d := run.mainDiagram()
		if d == nil {
			continue
		}
		drawn := d.svg(run.Title())
		fmt.Fprintf(&drawings, `<g transform="translate(%d %d)"><text class="title" x="%d" y="28">%s</text><g transform="translate(0 %d)">%s</g></g>`,
			x, y, leftMargin-8, html.EscapeString(run.Title()), titleHeight, drawn)
		x += drawn.width
		width, height = max(width, x), max(height, y+titleHeight+drawn.height)
	}
	_, err := fmt.Fprintf(out, `<svg xmlns="http://www.w3.org/2000/svg" class="drawing" viewBox="0 0 %d %d" width="%[1]d" height="%[2]d"><style>%[3]s</style><rect class="paper" width="%[1]d" height="%[2]d"/>%[4]s</svg>`,
		width, height, diagramCSS, drawings.String())
	return err
}
