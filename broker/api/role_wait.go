package api

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// maxRoleWait is how long a consumer waits for roles that it has heard of before this broker.
const maxRoleWait = 300 * time.Millisecond

// maxProduceRoleWait is the same for a producer. It is shorter, because further requests may wait behind this one.
const maxProduceRoleWait = 50 * time.Millisecond

// justMoved is the time after the end of a leadership in which the clients that come here are behind, and not ahead.
const justMoved = 2 * time.Second

// roleWait lets one request wait for new roles. The old leader's hint can bring a client here before the
// controller's request arrives. After an error, the client would pause for much longer than that takes.
type roleWait struct {
	request *server.Request
	right   acl.Operation // what the request needs on its topics
	left    time.Duration // for all partitions together
}

// await waits until a partition has a role in this leader epoch or a later one.
func (w *roleWait) await(ctx context.Context, p *replica.Partition, epoch int32) {
	if _, current := p.Leader(); current >= epoch || w.left <= 0 {
		return
	}
	if !w.request.Allows(w.right, acl.Topic, p.TopicPartition().Topic) {
		return // the wait would reveal that the topic exists
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, w.left)
	defer cancel()
	w.request.Yield(func() { p.AwaitEpoch(ctx, epoch) })
	w.left -= time.Since(began)
}

// awaitLeadership waits for a follower's next role. It is for requests without a leader epoch. Clients send these only
// to leaders, so this one may know of an election already.
func (w *roleWait) awaitLeadership(ctx context.Context, p *replica.Partition) {
	if epoch, leads := p.Leads(); !leads && time.Since(p.LedUntil()) > justMoved {
		w.await(ctx, p, epoch+1)
	}
}
