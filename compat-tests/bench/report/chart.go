package report

import (
	"fmt"
	"html"
	"math"
	"strings"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/outages"
)

// chartRow is one comparison in the README's chart. Less is better in each.
type chartRow struct {
	title, unit string
	bars        []chartBar // that of Gracchus comes first
}

type chartBar struct {
	subject string
	value   float64 // NaN if it was not measured, or if the JVM was not warm
}

func chartRows(all []comparison, waits results.Measured) []chartRow {
	crash := chartRow{title: "No writes after kill -9 of one of three brokers", unit: "s"}
	for _, subject := range outages.OverviewSubjects {
		crash.bars = append(crash.bars, chartBar{subject: subject, value: outages.CrashOf(waits, subject).ClusterSeconds})
	}
	row := func(title, unit string, h headline) chartRow {
		c := h.in(all)
		return chartRow{title: title, unit: unit, bars: []chartBar{{subject: results.Ours, value: c.ours}, {subject: h.peer, value: c.theirs}}}
	}
	return []chartRow{
		crash,
		row("From the start to the first record", "ms", startHeadline),
		row("Peak memory under load", "MB", memoryHeadline),
		row("From producer to consumer, p99 under a light load", "ms", latencyHeadline),
		row("Processor time for a record, on three brokers", "µs", mixHeadline),
		row("Processor time for 100,000 jobs of a queue", "s", queueHeadline),
	}
}

// The chart is a grid with one panel for each row. All sizes are in pixels.
const (
	chartColumns            = 2
	chartMargin             = 20
	panelWidth, panelHeight = 410, 104
	nameWidth, longestBar   = 84, 230
	barHeight, barSpacing   = 16, 22
)

// drawChart returns the rows as an SVG image. It has its own background, so that it can be read on a dark page.
func drawChart(rows []chartRow) string {
	width := chartColumns*panelWidth + chartMargin
	height := (len(rows)+chartColumns-1)/chartColumns*panelHeight + 2*chartMargin
	var out strings.Builder
	fmt.Fprintf(&out, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d"`, width, height)
	out.WriteString(` font-family="Helvetica, Arial, sans-serif" font-size="13" fill="#1f2328">` + "\n")
	out.WriteString(`<rect width="100%" height="100%" rx="6" fill="#ffffff"/>` + "\n")
	for i, row := range rows {
		x := chartMargin + i%chartColumns*panelWidth
		y := chartMargin + i/chartColumns*panelHeight
		fmt.Fprintf(&out, "<g transform=\"translate(%d %d)\">\n%s</g>\n", x, y, drawPanel(row))
	}
	fmt.Fprintf(&out, `<text x="%d" y="%d" fill="#59636e">Shorter is better. Each panel has its own scale, which begins at 0.</text>`,
		chartMargin, height-chartMargin)
	return out.String() + "\n</svg>\n"
}

func drawPanel(row chartRow) string {
	var largest float64
	for _, bar := range row.bars {
		if bar.value > largest {
			largest = bar.value
		}
	}
	var out strings.Builder
	fmt.Fprintf(&out, "<text y=\"13\" font-size=\"14\" font-weight=\"bold\">%s</text>\n", html.EscapeString(row.title))
	for i, bar := range row.bars {
		top := (i + 1) * barSpacing
		baseline := top + barHeight - 3
		fmt.Fprintf(&out, "<text y=\"%d\">%s</text>\n", baseline, results.BrokerNames[bar.subject])
		if math.IsNaN(bar.value) {
			fmt.Fprintf(&out, "<text x=\"%d\" y=\"%d\">not measured</text>\n", nameWidth, baseline)
			continue
		}
		colour := "#9aa4ae"
		if bar.subject == results.Ours {
			colour = "#0969da"
		}
		length := longestBar * bar.value / largest
		fmt.Fprintf(&out, "<rect x=\"%d\" y=\"%d\" width=\"%.1f\" height=\"%d\" fill=\"%s\"/>\n", nameWidth, top, length, barHeight, colour)
		fmt.Fprintf(&out, "<text x=\"%.1f\" y=\"%d\">%g %s</text>\n", nameWidth+length+6, baseline, significant(bar.value, 2), row.unit)
	}
	return out.String()
}
