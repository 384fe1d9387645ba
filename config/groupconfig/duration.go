package groupconfig

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// parseISODuration reads an ISO 8601 duration like java.time.Duration. P2DT3H4M5.5S is 2 days, 3 hours, 4 minutes and 5.5 seconds:
// P begins the duration, and T its "clock" part. The whole text and each number may have a sign, but the result must not be
// negative. A time that a time.Duration cannot hold becomes the longest duration.
func parseISODuration(text string) (time.Duration, bool) {
	text = strings.ToUpper(text)
	sign := 1.0
	if rest, negative := strings.CutPrefix(text, "-"); negative {
		text = rest
		sign = -1
	} else {
		text = strings.TrimPrefix(text, "+")
	}
	text, isPeriod := strings.CutPrefix(text, "P")
	days, clock, hasClock := strings.Cut(text, "T")
	if !isPeriod || text == "" || (hasClock && clock == "") {
		return 0, false
	}
	d, daysRest := cutAmount(days, "D")
	h, clockRest := cutAmount(clock, "H")
	m, clockRest := cutAmount(clockRest, "M")
	s, clockRest := cutAmount(clockRest, "S")
	seconds := sign * (d*86400 + h*3600 + m*60 + s)
	if daysRest != "" || clockRest != "" || seconds < 0 {
		return 0, false
	}
	if nanos := math.Round(seconds * 1e9); nanos < math.MaxInt64 {
		return time.Duration(nanos), true
	}
	return math.MaxInt64, true
}

// cutAmount cuts a number and its unit, such as "3H", off the front of text. If text begins otherwise, it returns 0 and all of text.
func cutAmount(text, unit string) (amount float64, rest string) {
	number, rest, found := strings.Cut(text, unit)
	if !found {
		return 0, text
	}
	// The decimal mark may be a comma.
	whole, fraction, hasFraction := strings.Cut(strings.Replace(number, ",", ".", 1), ".")
	if _, err := strconv.ParseInt(whole, 10, 64); err != nil {
		return 0, text
	}
	// Only seconds can have a fraction, with up to nine digits.
	isValidFraction := unit == "S" && len(fraction) <= 9 && strings.Trim(fraction, "0123456789") == ""
	if hasFraction && !isValidFraction {
		return 0, text
	}
	// This cannot fail after the checks above. The "0" stands in for an empty fraction.
	amount, _ = strconv.ParseFloat(whole+"."+fraction+"0", 64)
	return amount, rest
}
