package console

import (
	"net/url"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/admin/deadletters"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
)

// parseLetterFilter reads the form that chooses which dead letters are sent again.
func parseLetterFilter(query url.Values) (f deadletters.Filter, err error) {
	if key := query.Get("key"); key != "" {
		f.Key = []byte(key)
	}
	const partitionBits, offsetBits = 32, 64
	partition, err := optionalNumber(query.Get("partition"), "a partition", partitionBits)
	if err != nil {
		return f, err
	}
	if partition != nil {
		f.Partition = new(int32(*partition))
	}
	if f.FromOffset, err = optionalNumber(query.Get("from"), "an offset", offsetBits); err != nil {
		return f, err
	}
	if f.ToOffset, err = optionalNumber(query.Get("to"), "an offset", offsetBits); err != nil {
		return f, err
	}
	now := time.Now()
	if f.Since, err = optionalTime(query.Get("since"), now); err != nil {
		return f, err
	}
	if f.Before, err = optionalTime(query.Get("before"), now); err != nil {
		return f, err
	}
	// Refuse a filter that no letter can match, or that does not fit the user's decisions.
	if err := f.Check(letterDecisions(query)); err != nil {
		return f, errInput("%s", sentence(err.Error()))
	}
	return f, nil
}

// optionalTime reads a time or an age. It returns the zero time for an empty field.
func optionalTime(text string, now time.Time) (time.Time, error) {
	text = strings.TrimSpace(text)
	if text == "" {
		return time.Time{}, nil
	}
	t, err := timetext.ParseTimeOrAgo(text, now)
	if err != nil {
		return t, errInput("%.300s.", err.Error()) // the error quotes the input, which may be long
	}
	return t, nil
}

// letterDecisions reads whether to send or skip three kinds of letters: old ones that may have been sent before, those that would
// replace a newer value in a compacted topic, and those of other topics. Without a decision, the resending stops at such a letter.
func letterDecisions(query url.Values) deadletters.Decisions {
	return deadletters.Decisions{Old: query.Get("old"), Superseded: query.Get("superseded"), SkipOtherTopics: query.Get("other") == "skip"}
}
