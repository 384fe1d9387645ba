package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// The command "gracchus restore" rebuilds the metadata in ZooKeeper. Afterwards nobody knows which replicas of a partition have
// all committed records. The command marks this with an empty ISR, which no broker ever writes. The election for such a restored
// partition waits until all replicas have reported their logs (see package election). This file repeats such elections, and
// consults the RestoreGuard, which can hold them back.

// RestoreGuard knows what brokers have found on their disks after a restore.
type RestoreGuard interface {
	// Refresh reads the reports of all brokers that have registered.
	Refresh(ctx context.Context) error
	// KeepsLeaderless reports whether a restored partition must stay without a leader, because its records may be on brokers that the restored
	// assignment does not list as its replicas.
	KeepsLeaderless(tp protocol.TopicPartition) bool
	// IsOnHold reports whether a topic's restored settings must not cause a loss of records yet. Such a topic gets no unclean
	// election, because its value of unclean.leader.election.enable may be outdated.
	IsOnHold(topic string) bool
	// Forget is called before the znodes of deleted topics are removed.
	Forget(ctx context.Context, topics []string) error
}

// forgetRestored lets the RestoreGuard forget the topics whose replicas are all deleted.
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

func (p *partition) isRestored() bool {
	return p.hasStateZnode && replicastatus.IsRestored(p.state.ISR)
}

// withoutAwaitingOperator removes the restored partitions that the RestoreGuard keeps without a leader. The brokers log the reason.
func (e *elector) withoutAwaitingOperator(partitions []*partition) []*partition {
	if e.cfg.Restore == nil {
		return partitions
	}
	return slices.DeleteFunc(slices.Clone(partitions), func(p *partition) bool {
		return p.isRestored() && e.cfg.Restore.KeepsLeaderless(p.TopicPartition)
	})
}

// awaitReplicas handles restored partitions whose elections lack the logs of some replicas. absent lists those replicas. If all of
// them are online, they have only failed to respond, and the election is repeated soon. Otherwise awaitReplicas logs the offline
// brokers; the election is repeated when one of them registers.
func (e *elector) awaitReplicas(absent map[*partition][]int32) {
	blockedPartitions := 0
	offlineBrokers := map[int32]bool{}
	askAgain := false
	for p, ids := range absent {
		offline := lists.Filter(ids, func(id int32) bool { return !e.st.online(id, p.TopicPartition) })
		for _, id := range offline {
			offlineBrokers[id] = true
		}
		if len(offline) > 0 {
			blockedPartitions++
		} else {
			askAgain = true
		}
	}
	if askAgain {
		e.electRestoredLater()
	}
	brokersText := fmt.Sprint(slices.Sorted(maps.Keys(offlineBrokers)))
	if blockedPartitions > 0 && brokersText != e.lastLoggedAbsent {
		e.lastLoggedAbsent = brokersText
		e.logger.Warn("restored partitions wait for all of their replicas, because nobody knows which of them has the most records; "+
			"if these brokers are lost, run gracchus topic elect --unclean",
			"partitions", blockedPartitions, "brokers", brokersText)
	}
}

// restoredRetryDelay is the pause before replicas that have not responded are asked again. They may be
// starting.
const restoredRetryDelay = 250 * time.Millisecond

func (e *elector) electRestoredLater() {
	e.wg.Go(func() {
		if async.Sleep(e.ctx, restoredRetryDelay) == nil {
			e.inbox.put(func(ev *events) { ev.retryElections = true })
		}
	})
}
