package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// confirmRetryDelay is the pause before the check is repeated, with the in-sync replicas at
// that time.
const confirmRetryDelay = 50 * time.Millisecond

// ConfirmLeader returns nil if no other broker has led the partition since before the call.
// Then this leader has the newest committed data. A leader that was paused or cut off may not
// know that it was replaced. Its successor was in sync, so it is enough to ask the in-sync
// replicas (Raft's ReadIndex). No clocks are compared. A leader that is the only in-sync
// replica asks nobody. An unclean election can choose a replica that is not asked.
//
// Coordinators call it before they return committed offsets. A consumer that starts from an old
// offset would process records twice. Kafka responds without this check. Here reading offsets
// takes as long as committing them.
//
// If a replica does not respond, ConfirmLeader repeats the check, since the ISR may have
// changed. The error wraps kerr.NotLeaderForPartition if this broker has not led without
// interruption since epoch, or if ctx ends before the check succeeds.
func (p *Partition) ConfirmLeader(ctx context.Context, epoch int32) error {
	for {
		r := p.role.Load()
		if !r.ledSince(epoch) {
			return fmt.Errorf("%v: leader epoch %d has ended: %w", p.tp, epoch, kerr.NotLeaderForPartition)
		}
		err := p.confirm(ctx, r)
		if err == nil || errors.Is(err, errNewerLeader) {
			return err
		}
		if async.Sleep(ctx, confirmRetryDelay) != nil {
			return fmt.Errorf("%v: cannot confirm that leader epoch %d is the latest: %w: %w", p.tp, r.leaderEpoch, err, kerr.NotLeaderForPartition)
		}
	}
}

// confirm asks all other in-sync replicas once.
func (p *Partition) confirm(ctx context.Context, r *role) error {
	if p.shared.leadershipChecks == nil {
		return nil // the only broker
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // drop the checks that are still queued
	var asked []leadershipCheck
	for _, id := range r.maximalISR() {
		if id != p.shared.broker {
			asked = append(asked, p.shared.leadershipChecks.check(ctx, id, p.tp, r.leaderEpoch))
		}
	}
	for _, q := range asked {
		select {
		case err := <-q.result:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
