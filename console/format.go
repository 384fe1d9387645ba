package console

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// unknown stands for a number that could not be read. Pages show it as a dash.
const unknown = -1

// noBreakSpace keeps a browser from breaking the line between a number and its unit.
const noBreakSpace = "\u00a0"

// formatCount writes 1234567 as 1,234,567. A negative number gets a real minus sign instead of the hyphen.
func formatCount[N int | int32 | int64](n N) string {
	if n == unknown {
		return "–"
	}
	return strings.Replace(text.Thousands(n), "-", "−", 1)
}

// counted returns a number with its noun.
func counted[N int | int32 | int64](n N, noun string) string {
	return formatCount(n) + " " + text.Plural(n, noun, noun+"s")
}

// formatBytes writes a size with the largest unit that fits, such as 1.5 GiB.
func formatBytes(n int64) string {
	if n == unknown {
		return "–"
	}
	return text.Bytes(n, text.Binary)
}

func formatPercent(part, whole int64) string {
	if whole <= 0 || part < 0 {
		return "–"
	}
	return strconv.FormatFloat(100*float64(part)/float64(whole), 'f', 0, 64) + noBreakSpace + "%"
}

func joinNumbers(numbers []int32) string { return text.Join(numbers, ", ") }

func joinNames[T fmt.Stringer](all []T) string {
	names := make([]string, len(all))
	for i, one := range all {
		names[i] = one.String()
	}
	return strings.Join(names, ", ")
}

// formatBrokers writes ids after the word "Broker", so that nobody takes them for a count.
func formatBrokers(ids ...int32) string {
	if len(ids) == 0 || ids[0] == unknown {
		return "–"
	}
	return text.Plural(len(ids), "Broker", "Brokers") + noBreakSpace + joinNumbers(ids)
}

// formatDuration writes a duration with its two largest units, such as 7 days or 1 h 30 min.
func formatDuration(d time.Duration) string { return text.Duration(d, noBreakSpace) }

// quote marks where a text of a user begins and ends.
func quote(s string) string { return "“" + s + "”" }
