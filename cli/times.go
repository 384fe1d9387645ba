package cli

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// The forms of points in time. Those without a zone are in UTC, as for Kafka's tools.
var timeForms = []string{
	time.RFC3339Nano, "2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02 15:04:05Z07:00", "2006-01-02 15:04:05", "2006-01-02 15:04", time.DateOnly,
}

const (
	pointHelp = `2026-12-20T15:04:05Z, 2026-12-20 15:04 (UTC), milliseconds since 1970`
	timeHelp  = pointHelp + `, or a time span such as 90m or 7d`
)

// parsePoint reads a point in time.
func parsePoint(text string) (t time.Time, ok bool) {
	for _, form := range timeForms {
		if t, err := time.Parse(form, text); err == nil {
			return t, true
		}
	}
	ms, err := strconv.ParseInt(text, 10, 64)
	return time.UnixMilli(ms), err == nil && ms >= 0
}

// parseTime reads a point in time, or how long ago it is.
func parseTime(text string, now time.Time) (time.Time, error) {
	if t, ok := parsePoint(text); ok {
		return t, nil
	}
	if span, err := parseSpan(text); err == nil {
		return now.Add(-span), nil
	}
	return time.Time{}, fmt.Errorf("%q is no time; write %s", text, timeHelp)
}

var (
	days    = regexp.MustCompile(`^(\d+(?:\.\d+)?)d(.*)$`)
	isoSpan = regexp.MustCompile(`^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$`)
)

// parseSpan reads Go's durations, also with days, and those of ISO 8601, which Kafka's tools take.
func parseSpan(text string) (time.Duration, error) {
	wrong := fmt.Errorf("%q is no time span; write 90m, 12h, 7d or PT1H30M", text)
	if parts := isoSpan.FindStringSubmatch(strings.ToUpper(text)); parts != nil && len(text) > 2 {
		var total time.Duration
		for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
			if parts[i+1] == "" {
				continue
			}
			n, err := strconv.ParseFloat(parts[i+1], 64)
			if err != nil || n > maxSpan.Seconds()/unit.Seconds() {
				return 0, wrong
			}
			total += time.Duration(n * float64(unit))
		}
		return total, nil
	}
	var total time.Duration
	if parts := days.FindStringSubmatch(text); parts != nil {
		n, err := strconv.ParseFloat(parts[1], 64)
		if err != nil || n > maxSpan.Hours()/24 {
			return 0, wrong
		}
		total = time.Duration(n * 24 * float64(time.Hour))
		if text = parts[2]; text == "" {
			return total, nil
		}
	}
	rest, err := time.ParseDuration(text)
	if err != nil || rest < 0 || rest > maxSpan {
		return 0, wrong
	}
	return total + rest, nil
}

// maxSpan keeps sums of spans within a duration.
const maxSpan = 50 * 365 * 24 * time.Hour
