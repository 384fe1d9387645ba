package console

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/console/search"
	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
)

// messageQuery has the fields of the form with which the user searches the messages of a topic.
type messageQuery struct {
	Partition string // "" for all
	Offset    string
	Time      string
	Key       string
	Hex       bool // the key is written in hexadecimal
	Text      string
	Header    string
}

// parseMessageQuery reads the parameters of the URL. It returns the page, still without messages, and the search that finds them.
func parseMessageQuery(values url.Values, topic *search.Topic) (*messagesPage, *search.Query, error) {
	f := messageQuery{
		Partition: strings.TrimSpace(values.Get("partition")),
		Offset:    strings.TrimSpace(values.Get("offset")),
		Time:      strings.TrimSpace(values.Get("time")),
		Key:       values.Get("key"),
		Hex:       values.Get("form") == string(asHex),
		Text:      values.Get("text"),
		Header:    values.Get("header"),
	}
	q, err := f.searchQuery()
	if err != nil {
		return nil, nil, err
	}
	p := &messagesPage{Topic: topic.Name, Partitions: topic.Partitions(), Query: f}
	p.Searches = q.Key != nil || q.Text != nil || q.Header != nil
	if err := p.choosePartitions(values, topic, q); err != nil {
		return nil, nil, err
	}
	if err := parseStart(values, f, q); err != nil {
		return nil, nil, err
	}
	return p, q, nil
}

// searchQuery returns a query for the key, the text and the header in the form.
func (f messageQuery) searchQuery() (*search.Query, error) {
	// From a given offset or time, the search goes forward.
	newestFirst := f.Offset == "" && f.Time == ""
	q := &search.Query{Limit: messagesPerPage, Time: searchTime, Back: newestFirst}
	if f.Key != "" {
		q.Key = []byte(f.Key)
		if f.Hex {
			key, err := parseHex(f.Key)
			if err != nil {
				return nil, errInput("The key %s is not hexadecimal. Write it like 00 1f a0, or search for it as text.", quote(f.Key))
			}
			q.Key = key
		}
	}
	if f.Text != "" {
		q.Text = []byte(f.Text)
	}
	if f.Header != "" {
		q.Header = []byte(f.Header)
	}
	return q, nil
}

// choosePartitions limits the query to one partition where that is wanted or needed, and notes the choice on the page.
func (p *messagesPage) choosePartitions(values url.Values, topic *search.Topic, q *search.Query) error {
	switch {
	case p.Query.Partition != "":
		n, err := strconv.ParseInt(p.Query.Partition, 10, 32)
		if err != nil || n < 0 || int(n) >= p.Partitions {
			return errInput("The topic has no partition %s. Its partitions are 0 to %d.", quote(p.Query.Partition), p.Partitions-1)
		}
		q.Partitions = []int32{int32(n)}
	case q.Key != nil && values.Get("everywhere") == "": // search only where the default partitioner puts the key
		q.Partitions = []int32{topic.Guess(q.Key)}
		p.Guessed = p.Partitions > 1
		p.SearchedPartition = q.Partitions[0]
	case !p.Searches && p.Partitions > maxMerged: // too many partitions to list together, so begin with the first
		q.Partitions = []int32{0}
		p.Query.Partition = "0"
	}
	return nil
}

// parseStart reads where to begin: at the offset or time in the form, or where the previous page has ended. In that case, "at" has
// an offset for each searched partition, and "back" is set if the search goes towards older messages.
func parseStart(values url.Values, f messageQuery, q *search.Query) error {
	if at := values.Get("at"); at != "" {
		for position := range strings.SplitSeq(at, ",") {
			n, err := strconv.ParseInt(position, 10, 64)
			if err != nil {
				return errInput("The address of this page is damaged: %s is not a position.", quote(position))
			}
			q.Start.Positions = append(q.Start.Positions, n)
		}
		q.Back = values.Get("back") != ""
		return nil
	}
	switch {
	case f.Offset != "" && f.Time != "":
		return errInput("A search begins at an offset or at a time. Empty one of the two fields.")
	case f.Offset != "":
		n, err := parseNumber(f.Offset)
		if err != nil || n < 0 {
			return errInput("%s is not an offset. Offsets are whole numbers from 0 on.", quote(f.Offset))
		}
		q.Start.Offset = &n
	case f.Time != "":
		t, err := parseTime(f.Time)
		if err != nil {
			return err
		}
		q.Start.Time = new(t.UnixMilli())
	}
	return nil
}

// parseTime reads a time from a form or from a log: with or without a zone, or in ms since 1970.
func parseTime(text string) (time.Time, error) {
	t, err := timetext.Parse(text)
	if errors.Is(err, timetext.ErrNoTime) {
		return t, errInput("%s is not a time. Write it like 2026-12-31 23:59:59, which is UTC, or in ms since 1970.", quote(text))
	} else if err != nil {
		return t, errInput("%v.", err)
	}
	return t, nil
}

// groupedNumber matches a number with commas between thousands, such as 1,234,567.
var groupedNumber = lazyregexp.New(`^[+-]?\d{1,3}(,\d{3})+$`)

// parseNumber reads a whole number from a form. It may have commas between thousands, as the pages write it.
func parseNumber(text string) (int64, error) {
	if groupedNumber().MatchString(text) {
		text = strings.ReplaceAll(text, ",", "")
	}
	return strconv.ParseInt(text, 10, 64)
}

// errInput returns the problem for an invalid field of a search form.
func errInput(format string, values ...any) error {
	return problem{status: http.StatusBadRequest, title: "The search is not clear", text: fmt.Sprintf(format, values...)}
}
