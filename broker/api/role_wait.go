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

// roleWait lets one request wait for new roles. The old leader's hint can bring a consumer here before the
// controller's request arrives. After an error, the consumer would pause for much longer than that takes.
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
