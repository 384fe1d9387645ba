package console

import (
	"cmp"
	"net/url"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/admin/deadletters"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
)

// parseLetterFilter reads the fields that choose dead letters.
func parseLetterFilter(query url.Values) (f deadletters.Filter, err error) {
	if key := query.Get("key"); key != "" {
		f.Key = []byte(key)
	}
	number := func(name, what string, bits int) *int64 {
		n, failed := optionalNumber(query.Get(name), what, bits)
		err = cmp.Or(err, failed)
		return n
	}
	now := time.Now()
	moment := func(name string) (t time.Time) {
		if text := strings.TrimSpace(query.Get(name)); text != "" {
			var failed error
			if t, failed = timetext.ParseTimeOrAgo(text, now); failed != nil && err == nil {
				err = errInput("%.300s.", failed.Error())
			}
		}
		return t
	}
	if partition := number("partition", "a partition", 32); partition != nil {
		f.Partition = new(int32(*partition))
	}
	f.FromOffset, f.ToOffset = number("from", "an offset", 64), number("to", "an offset", 64)
	f.Since, f.Before = moment("since"), moment("before")
	if err == nil && f.Chooses() && query.Get("old") == "skip" {
		err = errInput("Old letters can be skipped only without a filter, because that also skips those that the filter leaves out.")
	}
	return f, err
}

// withFixedTimes puts the times of a filter into an address. A span such as 1h would choose other letters than
// the preview when the user confirms it later.
func withFixedTimes(address string, f deadletters.Filter) string {
	for name, t := range map[string]time.Time{"since": f.Since, "before": f.Before} {
		if !t.IsZero() {
			address = withParameter(address, name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	return address
}
