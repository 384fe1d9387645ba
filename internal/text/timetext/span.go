package timetext

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
)

// The forms of times, for help texts and errors.
const (
	PointHelp = `2026-12-20T15:04:05Z, 2026-12-20 15:04 (UTC), milliseconds since 1970`
	TimeHelp  = PointHelp + `, or a time span such as 90m or 7d`
)

// MaxSpan is the limit for each part of a span. It is so low that the sum of the parts cannot overflow a time.Duration.
const MaxSpan = 50 * 365 * 24 * time.Hour

var errLongSpan = errors.New("is too long; a time span has at most 50 years")

// ParseTimeOrAgo reads a point in time, or a span such as 90m, which means 90 minutes ago. A span that reaches back before 1970
// gives the start of 1970.
func ParseTimeOrAgo(text string, now time.Time) (time.Time, error) {
	t, err := Parse(text)
	if !errors.Is(err, ErrNoTime) {
		return t, err // the text has the form of a point in time, whether it is valid or not
	}
	span, err := ParseSpan(text)
	switch {
	case err == nil:
		return Since1970(now.Add(-span)), nil
	case errors.Is(err, errLongSpan):
		return time.Time{}, err
	}
	return time.Time{}, fmt.Errorf("%q is no time; write %s", text, TimeHelp)
}

var (
	// days matches leading days, which Go's durations lack. For "1.5d12h" its groups are "1.5" and "12h".
	days = lazyregexp.New(`^(\d+(?:\.\d+)?)d(.*)$`)
	// goSpan matches Go's durations, such as "1h30m".
	goSpan = lazyregexp.New(`^(?:\d+(?:\.\d+)?(?:ns|us|ms|s|m|h))+$`)
	// isoSpan matches ISO 8601, such as "P2DT3H4M5.5S". Its four groups are the days, hours, minutes and seconds. Each is optional.
	isoSpan = lazyregexp.New(`^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$`)
)

// ParseSpan reads a length of time. It accepts ISO 8601, as Kafka's tools do, and Go's durations, which may begin with days.
func ParseSpan(text string) (time.Duration, error) {
	parts := isoSpan().FindStringSubmatch(strings.ToUpper(text))
	if parts != nil && len(text) > len("PT") { // isoSpan also matches "P" and "PT", which have no number
		return parseISOSpan(text, parts[1:])
	}
	return parseGoSpan(text)
}

func parseISOSpan(text string, numbers []string) (total time.Duration, _ error) {
	for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		if numbers[i] == "" {
			continue
		}
		n, err := strconv.ParseFloat(numbers[i], 64)
		if err != nil || n > MaxSpan.Seconds()/unit.Seconds() {
			return 0, fmt.Errorf("%q %w", text, errLongSpan)
		}
		total += time.Duration(n * float64(unit))
	}
	return total, nil
}

func parseGoSpan(text string) (time.Duration, error) {
	wrong := fmt.Errorf("%q is no time span; write 90m, 12h, 7d or PT1H30M", text)
	tooLong := fmt.Errorf("%q %w", text, errLongSpan)
	var total time.Duration
	if parts := days().FindStringSubmatch(text); parts != nil {
		n, err := strconv.ParseFloat(parts[1], 64)
		if err != nil || n > MaxSpan.Hours()/24 {
			return 0, tooLong
		}
		total = time.Duration(n * 24 * float64(time.Hour))
		text = parts[2]
		if text == "" {
			return total, nil
		}
	}
	rest, err := time.ParseDuration(text)
	overflows := err != nil && goSpan().MatchString(text) // a well-formed span fails only if it is too long
	if rest > MaxSpan || overflows {
		return 0, tooLong
	}
	if err != nil || rest < 0 {
		return 0, wrong
	}
	return total + rest, nil
}
