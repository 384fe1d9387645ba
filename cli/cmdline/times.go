package cmdline

import (
	"fmt"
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
