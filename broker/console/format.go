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

// formatCount writes 1234567 as 1,234,567.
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

// formatPercent writes which part of a whole something is.
func formatPercent(part, whole int64) string {
	if whole <= 0 || part < 0 {
		return "–"
	}
	return strconv.FormatFloat(100*float64(part)/float64(whole), 'f', 0, 64) + "\u00a0%"
}

func joinNumbers(numbers []int32) string { return text.Join(numbers, ", ") }

// formatDuration writes a duration with its two largest units, such as 7 days or 1 h 30 min.
func formatDuration(d time.Duration) string {
	units := []struct {
		size time.Duration
		name string
	}{{24 * time.Hour, "days"}, {time.Hour, "h"}, {time.Minute, "min"}, {time.Second, "s"}, {time.Millisecond, "ms"}}
	var parts []string
	for _, u := range units {
		if n := d / u.size; n > 0 {
			name := u.name
			if n == 1 && name == "days" {
				name = "day"
			}
			parts = append(parts, fmt.Sprintf("%s\u00a0%s", formatCount(int64(n)), name))
			d -= n * u.size
		} else if len(parts) > 0 {
			break
		}
		if len(parts) == 2 {
			break
		}
	}
	if len(parts) == 0 {
		return "0\u00a0s"
	}
	return strings.Join(parts, " ")
}

// quote marks where a text of a user begins and ends.
func quote(s string) string { return "“" + s + "”" }
