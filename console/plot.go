package console

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/console/history"
)

// plot is a picture of values over time, with a table of the same values. It is drawn on the server, so
// that it needs no script, and its colours follow the page.
type plot struct {
	ID    string
	Title string
	Note  string // what the values are, in a sentence
	Lines []line
	Axis  []string // labels of the horizontal lines, from the top
	Times []string // labels below the plot
	Rows  []plotRow
	Empty bool // no value is known
}

// line is one quantity in a plot.
type line struct {
	Name string
	Now  string // the latest value
	Path string // as in the attribute d of SVG
	Area string // the SVG path of the area below the line; only the first line has one
}

type plotRow struct {
	Time   string
	Values []string
}

// The size of the drawing in SVG coordinates. The browser stretches it to the width of the page, without making its lines thicker.
const (
	plotWidth  = 1000
	plotHeight = 100
)

// newPlot draws a line for each of the quantities, which are indexes into s.Values. names has the title of each line.
// A value that is not known is NaN. span is the period that the samples cover.
func newPlot(id, title, note string, u unit, span history.Span, s history.Samples, names []string, quantities ...int) *plot {
	p := &plot{ID: id, Title: title, Note: note, Empty: true}
	highest := 0.0
	for _, q := range quantities {
		for _, v := range s.Values[q] {
			if !math.IsNaN(v) {
				highest = max(highest, v)
				p.Empty = false
			}
		}
	}
	if p.Empty {
		return p
	}
	top := u.top(highest)
	p.Axis = []string{u.format(top), u.format(top / 2), "0"}
	for i, q := range quantities {
		latest := s.Values[q][len(s.Values[q])-1]
		l := line{Name: names[i], Now: u.formatOrDash(latest)}
		path, area := draw(s.Values[q], top)
		l.Path = path
		if i == 0 {
			l.Area = area
		}
		p.Lines = append(p.Lines, l)
	}
	layout := "15:04"
	if span == history.Minutes { // only the shortest span shows seconds
		layout = "15:04:05"
	}
	last := len(s.Times) - 1
	for _, i := range slices.Compact([]int{0, last / 2, last}) { // with one or two samples, some of these are the same
		p.Times = append(p.Times, s.Times[i].UTC().Format(layout))
	}
	for i := last; i >= 0; i-- { // the table begins with the newest sample
		row := plotRow{Time: s.Times[i].UTC().Format(layout)}
		for _, q := range quantities {
			row.Values = append(row.Values, u.formatOrDash(s.Values[q][i]))
		}
		p.Rows = append(p.Rows, row)
	}
	return p
}

// draw returns the SVG paths of a line and of the area below it. Unknown values leave a gap.
// In a path, "M x y" moves the pen, "L x y" draws a line to a point, "h d" draws a horizontal line of length d, and "Z" closes
// a shape. y grows downwards, so plotHeight is the bottom. Each run of known values gets an area that begins and ends at the bottom.
func draw(values []float64, top float64) (path, area string) {
	var line, below strings.Builder
	width := float64(plotWidth) / float64(max(len(values)-1, 1))
	isKnown := func(i int) bool { return i >= 0 && i < len(values) && !math.IsNaN(values[i]) }
	for i, v := range values {
		if !isKnown(i) {
			continue
		}
		x := float64(i) * width
		y := plotHeight - plotHeight*v/top
		beginsRun, endsRun := !isKnown(i-1), !isKnown(i+1)
		switch {
		case beginsRun && endsRun: // a single value becomes a short line
			const length = 10.0
			fmt.Fprintf(&line, "M%.1f %.1fh%.1f", max(x-length/2, 0), y, length)
			fmt.Fprintf(&below, "M%.1f %d", x, plotHeight)
		case beginsRun:
			fmt.Fprintf(&line, "M%.1f %.1f", x, y)
			fmt.Fprintf(&below, "M%.1f %dL%.1f %.1f", x, plotHeight, x, y)
		default:
			fmt.Fprintf(&line, "L%.1f %.1f", x, y)
			fmt.Fprintf(&below, "L%.1f %.1f", x, y)
		}
		if endsRun {
			fmt.Fprintf(&below, "L%.1f %d Z", x, plotHeight)
		}
	}
	return line.String(), below.String()
}

// plots are the plots of a page, and the choice of their span.
type plots struct {
	Plots []*plot
	Spans []linkView
	Notes []string
}

var spanNames = []struct {
	span  history.Span
	key   string
	title string
}{
	{history.Minutes, "", "20 minutes"},
	{history.Hours, "2h", "2 hours"},
	{history.Day, "24h", "24 hours"},
}

// newPlots returns the span that the request has chosen. The result p has a link to each span, and the caller adds p.Plots.
func newPlots(r *http.Request) (p *plots, span history.Span) {
	p = &plots{}
	values := r.URL.Query()
	for _, s := range spanNames {
		if s.key == values.Get("span") {
			span = s.span
		}
	}
	for _, s := range spanNames {
		p.Spans = append(p.Spans, linkView{Title: s.title, Address: address(r.URL.Path, values, "span", s.key), Current: s.span == span})
	}
	return p, span
}
