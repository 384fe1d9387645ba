package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/internal/text/timetext"
)

const (
	pointHelp = `2026-12-20T15:04:05Z, 2026-12-20 15:04 (UTC), milliseconds since 1970`
	timeHelp  = pointHelp + `, or a time span such as 90m or 7d`
)

// parseTime reads a point in time, or how long ago it is.
func parseTime(text string, now time.Time) (time.Time, error) {
	if t, err := timetext.Parse(text); !errors.Is(err, timetext.ErrNoTime) {
		return t, err
	}
	if span, err := parseSpan(text); err == nil {
		return timetext.Since1970(now.Add(-span)), nil
	} else if errors.Is(err, errLongSpan) {
		return time.Time{}, err
	}
	return time.Time{}, fmt.Errorf("%q is no time; write %s", text, timeHelp)
}

// futureText says that the time of a flag has not come yet.
func futureText(flag string, t, now time.Time) string {
	return fmt.Sprintf("--%s %s is in the future (it is %s now, and a time without a zone is in UTC)", flag, t.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
}

// checkPeriod checks --since and --until, which may be empty.
func checkPeriod(since, until string, now time.Time, warnings io.Writer) error {
	from, err := parseTime(cmp.Or(since, "0"), now)
	if err != nil {
		return usageError("--since: %w", err)
	}
	if until != "" {
		to, err := parseTime(until, now)
		if err != nil {
			return usageError("--until: %w", err)
		}
		if to.Before(from) {
			return usageError("--until %s is before --since %s, so no record is between them", to.UTC().Format(time.RFC3339), from.UTC().Format(time.RFC3339))
		}
	}
	if timetext.IsFuture(from, now) {
		fmt.Fprintf(warnings, "warning: %s. A partition without such a record is read from its end.\n", futureText("since", from, now))
	}
	return nil
}

var (
	days    = regexp.MustCompile(`^(\d+(?:\.\d+)?)d(.*)$`)
	goSpan  = regexp.MustCompile(`^(?:\d+(?:\.\d+)?(?:ns|us|ms|s|m|h))+$`)
	isoSpan = regexp.MustCompile(`^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$`)
)

// parseSpan reads Go's durations, also with days, and those of ISO 8601, which Kafka's tools take.
func parseSpan(text string) (time.Duration, error) {
	wrong := fmt.Errorf("%q is no time span; write 90m, 12h, 7d or PT1H30M", text)
	tooLong := fmt.Errorf("%q %w", text, errLongSpan)
	if parts := isoSpan.FindStringSubmatch(strings.ToUpper(text)); parts != nil && len(text) > 2 {
		var total time.Duration
		for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
			if parts[i+1] == "" {
				continue
			}
			n, err := strconv.ParseFloat(parts[i+1], 64)
			if err != nil || n > maxSpan.Seconds()/unit.Seconds() {
				return 0, tooLong
			}
			total += time.Duration(n * float64(unit))
		}
		return total, nil
	}
	var total time.Duration
	if parts := days.FindStringSubmatch(text); parts != nil {
		n, err := strconv.ParseFloat(parts[1], 64)
		if err != nil || n > maxSpan.Hours()/24 {
			return 0, tooLong
		}
		total = time.Duration(n * 24 * float64(time.Hour))
		if text = parts[2]; text == "" {
			return total, nil
		}
	}
	rest, err := time.ParseDuration(text)
	if rest > maxSpan || err != nil && goSpan.MatchString(text) {
		return 0, tooLong
	}
	if err != nil || rest < 0 {
		return 0, wrong
	}
	return total + rest, nil
}

// maxSpan keeps sums of spans within a duration.
const maxSpan = 50 * 365 * 24 * time.Hour

var errLongSpan = errors.New("is too long; a time span has at most 50 years")

// spansFlag reads the time spans of a flag. It returns them in milliseconds, with commas between them.
func spansFlag(flag string, spans []string) (string, error) {
	var all []string
	for _, text := range spans {
		span, err := parseSpan(strings.TrimSpace(text))
		if err != nil {
			return "", usageError("--%s: %w", flag, err)
		}
		all = append(all, strconv.FormatInt(roundUpMS(span), 10))
	}
	return strings.Join(all, ","), nil
}
