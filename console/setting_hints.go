package console

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"
)

// timeUnits has the unit that the last word of a property's name stands for.
var timeUnits = map[string]time.Duration{"ms": time.Millisecond, "seconds": time.Second, "minutes": time.Minute, "hours": time.Hour}

// hint returns the value of a setting in a readable unit, such as "7 days", or "". The end of the setting's name tells the value's unit.
func hint(name, value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		return ""
	}
	lastWord := name[strings.LastIndexByte(name, '.')+1:]
	if unit, isTime := timeUnits[lastWord]; isTime {
		return timeHint(name, n, unit)
	}
	isBufferSize := strings.HasSuffix(name, ".size") && strings.Contains(name, "buffer")
	if strings.HasSuffix(name, ".bytes") || isBufferSize {
		return sizeHint(name, n)
	}
	return ""
}

func timeHint(name string, n int64, unit time.Duration) string {
	isBelowSecond := unit == time.Millisecond && n < 1000
	fitsDuration := n < math.MaxInt64/int64(unit)
	switch {
	case meansNoLimit(name, n):
		return "no limit"
	case n <= 0, !fitsDuration:
		return ""
	case isBelowSecond && strings.Contains(name, "retention"):
		return "milliseconds" // name the unit, because the user may have meant days
	case isBelowSecond:
		return "" // the number is clear as it is
	}
	return formatDuration(time.Duration(n) * unit)
}

func sizeHint(name string, n int64) string {
	switch {
	case meansNoLimit(name, n):
		return "no limit"
	case n >= 1024:
		return formatBytes(n)
	}
	return ""
}

func meansNoLimit(name string, n int64) bool {
	return n == math.MaxInt64 || (n == -1 && strings.Contains(name, "retention"))
}

func withHint(name, value string) string {
	if meaning := hint(name, value); meaning != "" {
		return value + " (" + meaning + ")"
	}
	return cmp.Or(value, "Empty")
}
