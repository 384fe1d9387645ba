package controller

import (
	"context"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// slowDeletion is how long a running broker may take to delete its replicas before it counts as stuck.
const slowDeletion = time.Minute

// Deletions returns the topics that are being deleted, sorted by name. The error is kerr.NotController or the error of ctx.
func (c *Controller) Deletions(ctx context.Context) ([]replicastatus.Deletion, error) {
	return runInLoop(ctx, c, func(t *term) ([]replicastatus.Deletion, error) { return t.deleter.describeAll(), nil })
}

func (x *deleter) describeAll() (all []replicastatus.Deletion) {
	for _, d := range x.inOrder() {
		all = append(all, x.describe(d))
	}
	return all
}

func (x *deleter) describe(d *deletion) replicastatus.Deletion {
	described := replicastatus.Deletion{Topic: d.topic.name, Brokers: d.assignedBrokers()}
	blocking := d.blockedBy()
	isSlow := time.Since(d.requestedAt) >= slowDeletion
	for _, id := range d.awaitedBrokers() {
		switch {
		case x.st.brokers[id] == nil:
			described.Down = append(described.Down, id)
		case isSlow || slices.Contains(blocking, id):
			described.Stuck = append(described.Stuck, id)
		}
	}
	return described
}
