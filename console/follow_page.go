package console

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// The page "Live" polls: the browser asks for the messages after its positions, one request at a time. The broker therefore
// keeps nothing for a slow browser, and each request checks the login and the ACLs again.
//
// Each response has the URL of the next poll. That URL carries all state in three parameters, which the first request lacks:
//   - at: the positions in the partitions up to which the browser has the messages
//   - id: the topic's id, to notice that the topic was deleted and created again
//   - skipped: how many offsets were skipped so far, because the page fell behind or retention deleted them
const (
	followStep    = 100                    // the most messages in one response
	followBacklog = 500                    // the most messages that the page keeps
	followTime    = 300 * time.Millisecond // the time for reading in one request
	maxLivePolls  = 4                      // the most polls at a time, so that many tabs leave room for other pages
)

type followPage struct {
	*messagesPage
	Skipped int64 // the number of offsets that were skipped since the page was opened
}

// follow serves the page and its polls.
func (ms *messages) follow(r *request) error {
	// Only polls count against maxLivePolls. A refused poll does no harm, because the page's script repeats it. Nothing would
	// repeat the request that opens the page.
	if isPoll := r.URL.Query().Has("at"); isPoll {
		if !ms.following.TryAcquire() {
			return errBusy
		}
		defer ms.following.Release()
	}
	name := r.URL.Query().Get("topic")
	p, err := ms.readNew(r, name)
	if err != nil {
		return asTopicProblem(name, err)
	}
	return r.show(page{
		title:        "Live messages of " + name,
		scripts:      []string{"follow.js"},
		content:      p.html(),
		neverReloads: true,
	})
}

// readNew reads the messages of the named topic that follow the request's positions.
func (ms *messages) readNew(r *request, name string) (*followPage, error) {
	topic, done, err := ms.open(r.Context(), r.client, name)
	if err != nil {
		return nil, err
	}
	defer done()
	values := r.URL.Query()
	id := fmt.Sprintf("%x", topic.ID())
	if values.Has("id") && values.Get("id") != id {
		return nil, problem{
			status: http.StatusConflict,
			title:  "This is another topic",
			text:   "The topic was deleted and created again. Choose Follow to see the new one.",
		}
	}
	// If the user filters by a key, look in all partitions. The partition that the key hashes to changes if partitions are added.
	values.Set("everywhere", "1")
	// A page shows at most maxMerged partitions together. For a larger topic, a newly opened page begins with partition 0.
	// A page that already polls gets an error instead, so that it does not lose the other partitions unnoticed.
	if topic.Partitions() > maxMerged && strings.TrimSpace(values.Get("partition")) == "" {
		if values.Has("at") {
			return nil, errInput("The topic has more than %d partitions now. Choose one.", maxMerged)
		}
		values.Set("partition", "0")
	}
	p, q, err := parseMessageQuery(values, topic) // p is the page to fill, and q says which messages to read
	if err != nil {
		return nil, err
	}
	q.Limit = followStep
	q.Time = followTime
	found, skipped, err := topic.Follow(r.Context(), *q, followBacklog)
	if err != nil {
		return nil, err
	}
	earlier, _ := strconv.ParseInt(values.Get("skipped"), 10, 64)
	skipped += earlier
	slices.Reverse(found.Messages) // the page shows the newest first
	p.addRows(found)
	p.Left = found.Left // how many offsets the page is still behind
	// GoOn is the URL of the next poll: this request's parameters, with new values for three of them.
	p.GoOn = address("/follow", values, "at", text.Join(found.Next, ","), "id", id, "skipped", strconv.FormatInt(skipped, 10))
	return &followPage{p, skipped}, nil
}
