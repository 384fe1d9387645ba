package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

type queuesPage struct {
	List  *list
	Rows  []queueRow
	Notes []string
}

// queueRow is a share group with the sums of its partitions.
type queueRow struct {
	diagnose.Queue
	Sum      diagnose.QueueTotal
	Problems []diagnose.Problem
}

func newQueueRow(q diagnose.Queue) queueRow {
	row := queueRow{Queue: q, Sum: q.Total(), Problems: diagnose.Queues([]diagnose.Queue{q})}
	diagnose.Sort(row.Problems)
	return row
}

// queueList is what the user can see of all share groups.
type queueList struct {
	Rows  []queueRow // by name
	Notes []string
}

// queuePatience is the timeout of each round of requests while queues are read. There are several rounds, so each gets only a part
// of the usual timeout.
const queuePatience = stepTimeout / 2

// queues returns all share groups. The result is cached in the user's session for keepTime.
func (c clusterReader) queues(ctx context.Context) (*queueList, error) {
	return c.session.queues.get(ctx, keepTime, c.readQueues)
}

// readQueues reads all share groups from the cluster. If some cannot be read, it returns the others with a note.
func (c clusterReader) readQueues(ctx context.Context) (*queueList, error) {
	asking, cancel := context.WithTimeout(ctx, queuePatience)
	defer cancel()
	listed, err := c.listGroups(asking)
	if err != nil && len(listed) == 0 {
		return nil, err
	}
	groups, failed := admin.DescribeQueues(ctx, c.client, listed)
	if err == nil && len(failed) > 0 {
		err = failed[0].Err
	}
	l := &queueList{}
	if err != nil {
		l.Notes = append(l.Notes, "Some queues may be missing: "+explain(err)+".")
	}
	queues := admin.Queues(ctx, c.client, groups, queuePatience)
	for _, q := range queues {
		l.Rows = append(l.Rows, newQueueRow(q))
	}
	l.Notes = append(l.Notes, queueNotes(queues...)...)
	return l, nil
}

// queue returns a share group with the state of its partitions. patience is the timeout of each round of requests.
func (r *request) queue(ctx context.Context, name string, patience time.Duration) (admin.Group, diagnose.Queue, error) {
	g, err := r.queueGroup(ctx, name)
	if err != nil {
		return g, diagnose.Queue{}, err
	}
	return g, admin.Queues(ctx, r.client, []admin.Group{g}, patience)[0], nil
}

// queueGroup is like the method queue, but does not read the state of the partitions.
func (r *request) queueGroup(ctx context.Context, name string) (admin.Group, error) {
	g := admin.DescribeGroup(ctx, r.client, name)
	isOtherType := g.Err == nil && !g.IsQueue()
	if isOtherType || g.Missing() || errors.Is(g.Err, kerr.CoordinatorNotAvailable) {
		return g, problem{
			status: http.StatusNotFound,
			title:  "There is no such queue",
			text:   "The group " + quote(name) + " does not exist, is a consumer group, or has no coordinator at the moment.",
		}
	}
	return g, g.Err
}

// queueNotes returns a sentence for each kind of fact (UnknownFact.What) that could not be read. If several queues lack the same kind,
// the sentence names only the first of those queues.
func queueNotes(queues ...diagnose.Queue) (notes []string) {
	noted := map[string]bool{}
	for _, q := range queues {
		unknownFacts := q.UnknownFacts
		if q.Err != nil {
			unknownFacts = []diagnose.UnknownFact{{What: "the partitions", Err: q.Err}}
		}
		for _, fact := range unknownFacts {
			if !noted[fact.What] {
				noted[fact.What] = true
				notes = append(notes, fmt.Sprintf("For the queue %s, the console lacks %s: %s.", quote(q.Name), fact.What, explain(fact.Err)))
			}
		}
	}
	return notes
}

var queueOrders = map[string]order[queueRow]{
	"name":           {compare: func(a, b queueRow) int { return strings.Compare(a.Name, b.Name) }},
	"ready":          bySize(func(q queueRow) int64 { return q.Sum.Ready }),
	"unacknowledged": bySize(func(q queueRow) int64 { return q.Sum.Unacknowledged }),
	"waiting":        bySize(func(q queueRow) int64 { return q.Sum.Waiting }),
	"dead":           bySize(func(q queueRow) int64 { return q.Dead }),
}

func showQueues(r *request) error {
	all, err := r.cluster().queues(r.Context())
	if err != nil {
		return err
	}
	p := queuesPage{Notes: all.Notes}
	const defaultOrder = "name"
	searchedText := func(q queueRow) string { return q.Name }
	p.Rows, p.List = choose("/queues", r.URL.Query(), all.Rows, searchedText, queueOrders, defaultOrder)
	return r.show(page{title: queuesSection.Title, content: p.html()})
}
