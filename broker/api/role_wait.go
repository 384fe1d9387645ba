package api

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// After an election, a hint from the old leader can bring a client to the new leader before the controller's LeaderAndIsr request
// arrives. LeaderAndIsr follows soon, whereas a client that gets an error backs off for much longer. So the client's request waits.

// maxRoleWait is the longest such wait for a consumer.
const maxRoleWait = 300 * time.Millisecond

// maxProduceRoleWait is the same for a producer. It is shorter, because further requests may wait behind this one.
const maxProduceRoleWait = 50 * time.Millisecond

// justMoved is the time after this broker has lost a leadership in which requests without a leader epoch do not wait. Their clients
// probably have old metadata, so no new role is on its way.
const justMoved = 2 * time.Second

// roleWait lets one request wait until this broker gets its new roles.
type roleWait struct {
	request     *server.Request
	neededRight acl.Operation // the right that the request needs on its topics
	timeLeft    time.Duration // the remaining time, for all partitions together
}

// await waits until a partition has a role in this leader epoch or a later one.
func (w *roleWait) await(ctx context.Context, p *replica.Partition, epoch int32) {
	if _, current := p.Leader(); current >= epoch || w.timeLeft <= 0 {
		return
	}
	if !w.request.Allows(w.neededRight, acl.Topic, p.TopicPartition().Topic) {
		return // the wait would reveal that the topic exists
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, w.timeLeft)
	defer cancel()
	w.request.Yield(func() { p.AwaitEpoch(ctx, epoch) })
	w.timeLeft -= time.Since(began)
}

// awaitLeadership waits for the next role in a partition that this broker does not lead. It is for requests that name no
// leader epoch. Clients send such requests only to the leader, so the client may know of an election that this broker does
// not know yet.
func (w *roleWait) awaitLeadership(ctx context.Context, p *replica.Partition) {
	if epoch, leads := p.Leads(); !leads && time.Since(p.LedUntil()) > justMoved {
		w.await(ctx, p, epoch+1)
	}
}
