package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

// table returns a Markdown table with aligned columns. align has l or r for each column.
func table(align string, header []string, rows [][]string) string {
	widths := make([]int, len(header))
	for _, row := range append([][]string{header}, rows...) {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell), 4)
		}
	}
	var out strings.Builder
	line := func(row []string) {
		for i, cell := range row {
			space := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell))
			if align[i] == 'l' {
				cell += space
			} else {
				cell = space + cell
			}
			fmt.Fprintf(&out, "| %s ", cell)
		}
		out.WriteString("|\n")
	}
	line(header)
	rule := make([]string, len(header))
	for i := range rule {
		rule[i] = strings.Repeat("-", widths[i])
		if align[i] == 'r' {
			rule[i] = rule[i][1:] + ":"
		}
	}
	line(rule)
	for _, row := range rows {
		line(row)
	}
	return out.String()
}

// missing replaces a value that was not measured.
const missing = "–"

// number formats a value with three significant digits.
func number(v float64) string {
	switch size := math.Abs(v); {
	case math.IsNaN(v) || math.IsInf(v, 0):
		return missing
	case size >= 10000:
		return thousands(fmt.Sprintf("%.0f", v))
	case size >= 100:
		return fmt.Sprintf("%.0f", v)
	case size >= 10:
		return fmt.Sprintf("%.1f", v)
	case size >= 1:
		return fmt.Sprintf("%.2f", v)
	default:
		return fmt.Sprintf("%.3f", v)
	}
}

func thousands(digits string) string {
	for at := len(digits) - 3; at > 0; at -= 3 {
		digits = digits[:at] + "," + digits[at:]
	}
	return digits
}

// ratio formats a fraction of Kafka's value with two digits after the point, or more if a small
// value needs them.
func ratio(v float64) string {
	if math.IsNaN(v) {
		return missing
	}
	if math.IsInf(v, 1) {
		return "∞"
	}
	if v >= 10 {
		return number(v)
	}
	if v > 0 && v < 0.01 {
		return fmt.Sprintf("%.4f", v)
	}
	if v > 0 && v < 0.1 {
		return fmt.Sprintf("%.3f", v)
	}
	return fmt.Sprintf("%.2f", math.Round(v*100)/100+0) // adding 0 turns -0 into 0
}

// spread returns the median of ratios, with the smallest and the largest.
func spread(ratios []float64) string {
	if len(ratios) == 0 {
		return missing
	}
	if len(ratios) == 1 {
		return ratio(ratios[0])
	}
	return fmt.Sprintf("%s (%s–%s)", ratio(median(ratios)), ratio(slices.Min(ratios)), ratio(slices.Max(ratios)))
}
