package console

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/console/search"
	"github.com/gracchus-mq/gracchus/internal/text"
)

const (
	messagesPerPage = 50
	searchTime      = 2 * time.Second  // limits one search; the user then sees how far it has come, and can continue
	messagesTimeout = 30 * time.Second // the timeout of pages with messages, some of which are very large
	// maxMerged is how many partitions a page can list together. A topic with more is listed one partition at a time.
	maxMerged = 500
)

type messagesPage struct {
	Topic      string
	Partitions int
	Query      messageQuery
	Rows       []messageRow
	// Guessed is true if only SearchedPartition is searched, because the default partitioner puts the key there.
	Guessed           bool
	SearchedPartition int32
	Searches          bool // the query has a key, a text or a header
	Back              bool // the newest message is first
	// SeenPartition and SeenOffset are the last place that the search has seen. SeenPartition is negative if there is none.
	SeenPartition int32
	SeenOffset    int64
	Left          int64 // the number of offsets that the search has not seen yet
	Done, Total   int64 // the number of offsets seen since the search began, and that number plus Left

	// These are the URLs of links. Each is empty if there is nothing to link to.
	GoOn           string // continues the search
	Other          string // searches in the other direction
	Everywhere     string // searches all partitions instead of the guessed one
	Oldest, Newest string
	Export         string
	Notes          []string // say why some messages are not decoded
}

// messageRow is a message in the list.
type messageRow struct {
	search.Message
	Key, Value contents // shortened, and formatted for display
	Address    string   // the URL of the message's own page
}

// nothing returns the text that says why the page shows no messages.
func (p *messagesPage) nothing() string {
	switch {
	case p.Left != 0:
		return "Nothing found yet."
	case p.Searches:
		return "No message matches."
	case p.Back:
		return "There are no messages before this place."
	}
	return "There are no messages from here on."
}

// end returns the text that says why nothing follows this page.
func (p *messagesPage) end() string {
	switch {
	case p.Searches:
		return "Everything was searched."
	case p.Back:
		return "This is the beginning."
	}
	return "This is the end."
}

// seen returns the text that says how far the search has come.
func (p *messagesPage) seen() string {
	if p.SeenPartition < 0 {
		return ""
	}
	direction := "up to"
	if p.Back {
		direction = "back to"
	}
	return fmt.Sprintf("Searched %s offset %s of partition %d. ", direction, formatCount(p.SeenOffset), p.SeenPartition)
}

func (ms *messages) showMessages(r *request) error {
	name := r.URL.Query().Get("topic")
	topic, release, err := ms.open(r.Context(), r.client, name)
	if err != nil {
		return asTopicProblem(name, err)
	}
	defer release()
	p, q, err := parseMessageQuery(r.URL.Query(), topic)
	if err != nil {
		return err
	}
	found, err := topic.Search(r.Context(), *q)
	if err != nil {
		return asTopicProblem(name, err)
	}
	p.fill(r.URL.Query(), q, found)
	return r.show(page{title: "Messages of " + name, scripts: []string{"messages.js"}, content: p.html()})
}

// fill adds what a search has found.
func (p *messagesPage) fill(values url.Values, q *search.Query, found *search.Page) {
	p.Back = q.Back
	p.SeenPartition = found.Partition
	p.SeenOffset = found.Offset
	p.Left = found.Left
	p.addRows(found)
	// Add the offsets that this page has seen to those of the earlier pages. Start and Next are the positions in each partition
	// before and after this search.
	seenOffsets, _ := strconv.ParseInt(values.Get("done"), 10, 64)
	for i := range found.Next {
		step := found.Next[i] - found.Start[i]
		seenOffsets += max(step, -step) // the absolute value, because the search may go back
	}
	p.Done = max(seenOffsets, 0) // the parameter comes from the URL, and so may be negative
	p.Total = p.Done + found.Left
	p.setLinks(values, found)
}

// setLinks sets the URLs of the page's links. The server keeps no state between two pages, so besides the fields of the form, the
// links carry these parameters:
//
//	at          where to continue: one offset for each searched partition, separated by commas
//	back        set if the search from there goes towards older messages
//	done        the number of offsets that earlier pages have seen, to show the progress
//	everywhere  set to search all partitions for a key, and not only the one that the default partitioner gives it
func (p *messagesPage) setLinks(values url.Values, found *search.Page) {
	sameWay, otherWay := "", "1" // the values of the parameter "back"
	if p.Back {
		sameWay, otherWay = otherWay, sameWay
	}
	sameSearch := withoutParameters(values, "at", "back", "done")
	if found.Left > 0 {
		p.GoOn = address("/messages", values, "at", text.Join(found.Next, ","), "back", sameWay, "done", strconv.FormatInt(p.Done, 10))
	}
	p.Other = address("/messages", sameSearch, "at", text.Join(found.Start, ","), "back", otherWay)
	if p.Guessed {
		p.Everywhere = address("/messages", sameSearch, "everywhere", "1")
	}
	p.Export = address("/export", withoutParameters(sameSearch, "refresh"), "partition", p.Query.Partition)
	sameFilters := withoutParameters(sameSearch, "offset", "time")
	p.Newest = address("/messages", sameFilters)
	p.Oldest = address("/messages", sameFilters, "offset", "0")
}

func (p *messagesPage) addRows(found *search.Page) {
	for _, m := range found.Messages {
		row := messageRow{Message: m, Key: summary(m.Key), Value: summary(m.Value)}
		row.Address = messageAddress(p.Topic, m.Partition, m.Offset)
		p.Rows = append(p.Rows, row)
	}
	p.Notes = decodingNotes(found)
}

// formatTime writes the time of a message. It is in UTC, like the logs of most servers.
func formatTime(ms int64) string {
	if ms < 0 {
		return "–"
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04:05.000")
}

// asTopicProblem returns the page for an error in opening or reading a topic, or the error itself if it has no such page.
func asTopicProblem(topic string, err error) error {
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.InvalidTopicException), errors.Is(err, kerr.UnknownTopicID):
		return problem{
			status: http.StatusNotFound,
			title:  "There is no such topic",
			text:   "The topic " + quote(topic) + " does not exist, or this user may not see it.",
		}
	case errors.Is(err, search.ErrPartition), errors.Is(err, search.ErrNoMessage):
		return problem{status: http.StatusNotFound, title: "There is no such message", text: sentence(err.Error())}
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return problem{
			status: http.StatusForbidden,
			title:  "You may not read this topic",
			text:   "Messages can be seen with the READ right on the topic " + quote(topic) + ".",
		}
	case errors.As(err, new(*records.RemoteError)):
		return problem{
			status: http.StatusServiceUnavailable,
			title:  "The remote store does not deliver these messages",
			text: "They are only in the remote store, which fails or is slow. The page Problems names the cause of a failure. " +
				"Newer messages on the brokers' disks can still be seen.",
		}
	case errors.Is(err, kerr.LeaderNotAvailable):
		return problem{
			status: http.StatusServiceUnavailable,
			title:  "A partition has no leader",
			text:   "Messages of the other partitions can be seen one partition at a time. The page Problems says why the leader is missing.",
		}
	}
	return err
}
