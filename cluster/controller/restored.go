package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// After gracchus restore nobody knows which replicas of a partition have all committed records. Its
// ISR is empty, which no broker ever writes. The controller waits until all of its replicas are online
// and have said where their logs end. Then the one with the most records leads. If a replica is lost
// for ever, an unclean election on request chooses among the others.

// RestoreGuard knows what brokers have found on their disks after a restore.
type RestoreGuard interface {
	// Refresh reads the reports of all brokers that have registered.
	Refresh(ctx context.Context) error
	// Waits reports whether a restored partition must stay without a leader, because its records may be on other
	// brokers than its replicas.
	Waits(tp protocol.TopicPartition) bool
	// Holds reports whether a topic's setting for unclean elections may be outdated.
	Holds(topic string) bool
	// Forget is called before the znodes of deleted topics are removed.
	Forget(ctx context.Context, topics []string) error
}

// forgetRestored tells the guard about deletions that are complete.
func (x *deleter) forgetRestored(done []*deletion) error {
	if x.cfg.Restore == nil || len(done) == 0 {
		return nil
	}
	names := make([]string, len(done))
	for i, d := range done {
		names[i] = d.topic.name
	}
	return x.cfg.Restore.Forget(x.ctx, names)
}

// isRestored reports whether the partition has been restored and had no leader since.
func (p *partition) isRestored() bool { return p.stored && len(p.state.ISR) == 0 }

// restoredPartitions removes the restored partitions that have to wait for replicas or for the
// operator. unclean has the topics that need not wait for replicas.
func (e *elector) restoredPartitions(partitions []*partition, unclean map[string]bool) []*partition {
	waiting, missing := 0, map[int32]bool{}
	ready := slices.DeleteFunc(slices.Clone(partitions), func(p *partition) bool {
		if p.isRestored() && e.cfg.Restore != nil && e.cfg.Restore.Waits(p.TopicPartition) {
			return true // the brokers log the reason
		}
		if !p.isRestored() || unclean[p.Topic] {
			return false
		}
		live := e.st.onlineReplica(p)
		offline := filter(p.assignment.Replicas, func(id int32) bool { return !live(id) })
		for _, id := range offline {
			missing[id] = true
		}
		if len(offline) > 0 {
			waiting++
		}
		return len(offline) > 0
	})
	if waiting > 0 {
		if whom := fmt.Sprint(slices.Sorted(maps.Keys(missing))); whom != e.restoredWait {
			e.restoredWait = whom
			e.logger.Warn("restored partitions wait for all of their replicas, because nobody knows which of them has the most records; if these brokers are lost, run gracchus topic elect --unclean",
				"partitions", waiting, "brokers", whom)
		}
	}
	return ready
}

// restoredRetryDelay is the pause before replicas that have not responded are asked again. They may be
// starting.
const restoredRetryDelay = 250 * time.Millisecond

// electRestoredLater repeats the elections that lacked responses.
func (e *elector) electRestoredLater() {
	e.wg.Go(func() {
		if async.Sleep(e.ctx, restoredRetryDelay) == nil {
			e.inbox.put(func(e *events) { e.unclean = true })
		}
	})
}
