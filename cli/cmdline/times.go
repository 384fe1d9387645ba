package cmdline

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
)

// FutureText says that the time of a flag has not come yet.
func FutureText(flag string, t, now time.Time) string {
	return fmt.Sprintf("--%s %s is in the future (it is %s now, and a time without a zone is in UTC)", flag, t.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
}

// SpansFlag reads the time spans of a flag. It returns them in milliseconds, with commas between them.
func SpansFlag(flag string, spans []string) (string, error) {
	var all []string
	for _, text := range spans {
		span, err := timetext.ParseSpan(strings.TrimSpace(text))
		if err != nil {
			return "", exit.Usagef("--%s: %w", flag, err)
		}
		all = append(all, strconv.FormatInt(RoundUpMS(span), 10))
	}
	return strings.Join(all, ","), nil
}

// RoundUpMS returns a span in milliseconds. It rounds up, so that no timer is early.
func RoundUpMS(span time.Duration) int64 { return (span + time.Millisecond - 1).Milliseconds() }

// FormatMS writes a span in whole seconds, or a very long one in years.
func FormatMS(ms int64) string {
	const year = 365 * 24 * time.Hour
	if ms > timetext.MaxSpan.Milliseconds() {
		return fmt.Sprintf("%d years", ms/year.Milliseconds())
	}
	return (time.Duration(max(ms, 0)/1000) * time.Second).String()
}

// TimeToRead reads the time of a flag that only selects records. It warns of a time that is probably a mistake, and takes it.
func TimeToRead(flag, text string, now time.Time, warnings io.Writer) (time.Time, error) {
	return timeFlag(flag, text, now, warnings, func(*timetext.UnlikelyError) bool { return true })
}

// TimeToChange reads the time of a flag that moves offsets. It refuses a time that is probably a mistake, but only warns of the bounds.
func TimeToChange(flag, text string, now time.Time, warnings io.Writer) (time.Time, error) {
	return timeFlag(flag, text, now, warnings, func(e *timetext.UnlikelyError) bool { return e.Bound })
}

func timeFlag(flag, text string, now time.Time, warnings io.Writer, accepts func(*timetext.UnlikelyError) bool) (time.Time, error) {
	t, err := timetext.ParseTimeOrAgo(text, now)
	if unlikely, ok := errors.AsType[*timetext.UnlikelyError](err); ok && accepts(unlikely) {
		fmt.Fprintf(warnings, "warning: --%s: %v\n", flag, err)
		return unlikely.Time, nil
	}
	if err != nil {
		return t, exit.Usagef("--%s: %w", flag, err)
	}
	return t, nil
}
