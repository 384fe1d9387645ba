package console

import (
	"math"
	"strconv"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// unit is the unit of a plot. format writes a value, and top rounds the highest value up to the top of the axis.
type unit struct {
	format func(float64) string
	top    func(float64) float64
}

// formatOrDash writes a value, or a dash if it is not known (NaN).
func (u unit) formatOrDash(v float64) string {
	if math.IsNaN(v) {
		return "–"
	}
	return u.format(v)
}

var (
	perSecond       = unit{func(v float64) string { return formatBytes(int64(math.Round(v))) + "/s" }, binaryTop}
	amountUnit      = unit{func(v float64) string { return formatShort(v) }, decimalTop}
	wholeAmountUnit = unit{func(v float64) string { return formatShort(v) }, evenTop}
	secondsUnit     = unit{func(v float64) string { return formatSeconds(v) }, secondsTop}
)

// decimalTop rounds up to 1, 2 or 5 times a power of ten.
func decimalTop(highest float64) float64 {
	if highest <= 0 {
		return 1
	}
	step := math.Pow(10, math.Floor(math.Log10(highest)))
	for _, m := range []float64{1, 2, 5} {
		if m*step >= highest {
			return m * step
		}
	}
	return 10 * step
}

// evenTop is decimalTop for whole numbers. It returns an even number, so that the label in the middle of the axis is whole too.
func evenTop(highest float64) float64 {
	top := decimalTop(highest)
	return 2 * math.Ceil(top/2)
}

// secondsTop is evenTop for a time in seconds. It rounds in microseconds, the smallest unit of the labels.
func secondsTop(highest float64) float64 { return evenTop(highest*1e6) / 1e6 }

// binaryTop is decimalTop for bytes, so that labels have round numbers of KiB or MiB.
func binaryTop(highest float64) float64 {
	if highest < 10 { // a top of 1 or 5 would put half a byte in the middle of the axis
		return evenTop(highest)
	}
	unit := 1.0
	for highest/unit >= 1024 {
		unit *= 1024
	}
	if top := decimalTop(highest / unit); top < 1000 {
		return top * unit
	}
	return 1024 * unit // for example 1 MiB instead of 1000 KiB
}

// formatShort writes a number in a few characters: 0.25 or 1,234 or 12.3 k.
func formatShort(v float64) string {
	const roundsTo10k = 9.995e3 // with three significant digits
	if v >= roundsTo10k {
		return text.Metric(v)
	}
	if v < 10 && v != math.Trunc(v) {
		return strconv.FormatFloat(v, 'g', 2, 64)
	}
	return formatCount(int64(math.Round(v)))
}

// formatSeconds writes a time in s, ms or µs, without an exponent.
func formatSeconds(v float64) string {
	const roundsTo1000 = 999.5 // with three significant digits, which the format 'g' would write as 1e+03
	millis := v / 1e-3
	switch {
	case v >= roundsTo1000:
		return formatCount(int64(math.Round(v))) + "\u00a0s"
	case millis >= roundsTo1000: // write seconds; max rounds 0.9995 s up to 1 s
		return strconv.FormatFloat(max(v, 1), 'g', 3, 64) + "\u00a0s"
	case v >= 1e-3:
		return strconv.FormatFloat(millis, 'g', 3, 64) + "\u00a0ms"
	}
	return strconv.FormatFloat(v*1e6, 'f', 0, 64) + "\u00a0µs"
}
