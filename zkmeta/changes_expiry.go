package zkmeta

import (
	"context"
	"errors"
	"slices"
	"sort"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// changeExpiration is how long a change notification is kept. All brokers use this value, each with its own clock.
const changeExpiration = 15 * time.Minute

// expiring is a notification that this broker has read. Changes.expiry lists them, the oldest first.
type expiring struct {
	name      string
	createdMS int64
}

func (n *Changes) scheduleExpiry(f Notification) {
	at := sort.Search(len(n.expiry), func(i int) bool { return n.expiry[i].createdMS > f.stat.Ctime })
	n.expiry = slices.Insert(n.expiry, at, expiring{name: f.Name, createdMS: f.stat.Ctime})
}

// deleteExpired deletes expired notifications, and forgets them. Every broker does so. If a deletion
// fails, the next call tries again.
func (n *Changes) deleteExpired(ctx context.Context) {
	oldest := time.Now().Add(-changeExpiration).UnixMilli()
	var deletes []session.Op
	for _, e := range n.expiry {
		if e.createdMS >= oldest {
			break
		}
		deletes = append(deletes, session.Delete(n.node.Path+"/"+e.name, session.AnyVersion))
	}
	if len(deletes) == 0 {
		return
	}
	var failed []expiring
	for i, r := range n.tree.zk.Do(ctx, n.tree.session, deletes...) { // deletes[i] belongs to n.expiry[i]
		if r.Err == nil || errors.Is(r.Err, session.ErrNoNode) {
			delete(n.seen, n.expiry[i].name)
		} else {
			failed = append(failed, n.expiry[i])
		}
	}
	unexpired := n.expiry[len(deletes):]
	n.expiry = slices.Insert(unexpired, 0, failed...)
}
