// Package format turns numbers and rows into the text of tables and log lines.
package format

import (
	"fmt"
	"math"
	"strconv"
)

// Missing replaces a value that was not measured.
const Missing = "–"

// Number formats a value with three significant digits.
func Number(v float64) string {
	switch size := math.Abs(v); {
	case math.IsNaN(v) || math.IsInf(v, 0):
		return Missing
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

// Ratio formats a fraction of Kafka's value with two digits after the point, or more if a small
// value needs them.
func Ratio(v float64) string {
	if math.IsNaN(v) {
		return Missing
	}
	if math.IsInf(v, 1) {
		return "∞"
	}
	if v >= 10 {
		return Number(v)
	}
	if v > 0 && v < 0.01 {
		return fmt.Sprintf("%.4f", v)
	}
	if v > 0 && v < 0.1 {
		return fmt.Sprintf("%.3f", v)
	}
	return fmt.Sprintf("%.2f", math.Round(v*100)/100+0) // adding 0 turns -0 into 0
}

func Counted(n int) string { return thousands(strconv.Itoa(n)) }
