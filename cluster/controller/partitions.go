package controller

import (
	"errors"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// writeChunk is the number of partition states that are written before brokers receive
// them. It is large enough to fill the pipeline to ZooKeeper. It is small enough that
// brokers create logs while the next chunk is written.
const writeChunk = 1000

// electLeaderless tries again to find leaders for all partitions without one. Offline
// partitions get an election first, and new partitions their initial state afterwards.
func (t *term) electLeaderless() error {
	var created, offline []*partition
	for _, p := range t.st.leaderlessPartitions() {
		if p.stored {
			offline = append(offline, p)
		} else {
			created = append(created, p)
		}
	}
	t.newPartitions = created // with those that were there
	return t.electAll(electOffline, offline)
}

// electAll elects leaders for partitions, writes the new states and sends them to brokers.
// If no replica of a partition may lead, its state does not change.
func (t *term) electAll(why election, partitions []*partition) error {
	if len(partitions) == 0 {
		return nil
	}
	defer t.c.counts.elections.Since(time.Now())
	unclean, err := t.uncleanCandidates(why, partitions)
	if err != nil {
		return err
	}
	if why == electOffline {
		partitions = t.queryLogEnds(partitions, unclean)
	}
	notInSync := map[*partition]bool{} // the elected leader was not in sync
	next := func(p *partition) (zkmeta.PartitionState, bool) {
		s, ok := elect(why, p.state, candidates{
			assignment:    p.assignment.Replicas,
			live:          t.st.onlineReplica(p),
			shuttingDown:  t.st.shuttingDown,
			unclean:       unclean[p.Topic] || p.isRestored(),
			keepInISR:     t.st.keepInISR(p),
			leaderWaiting: p.leaderStatus == leaderWaiting,
			mostComplete:  t.mostComplete[p.TopicPartition],
		})
		if notInSync[p] = ok && !slices.Contains(p.state.ISR, s.Leader) && !p.isRestored(); !notInSync[p] {
			delete(notInSync, p)
		}
		return s, ok
	}
	return t.updateStates(partitions, next, func(b *brokerUpdates, p *partition) {
		if notInSync[p] {
			t.c.counts.unclean.Inc()
		}
		t.logger.Debug("elected", "partition", p.TopicPartition, "why", why, "leader", p.state.Leader, "isr", p.state.ISR, "leader epoch", p.state.LeaderEpoch)
		t.st.noteElection(p)
		b.addLeaderAndISR(t.st, p, p.assignment.Replicas, false)
	})
}

// updateStates writes new partition states. next computes a new state from the known one,
// or returns false if there is nothing to write. If the state in ZooKeeper has changed,
// updateStates takes it over and calls next again. It calls done for each state written.
func (t *term) updateStates(partitions []*partition, next func(*partition) (zkmeta.PartitionState, bool), done func(*brokerUpdates, *partition)) error {
	for left := range slices.Chunk(partitions, writeChunk) {
		for len(left) > 0 {
			var entries []zkmeta.PartitionEntry
			var changing []*partition
			for _, p := range left {
				if p.state.ControllerEpoch > t.claim.Epoch {
					t.logger.Error("a partition's state was written in a later controller epoch; this controller does not change it",
						"partition", p.TopicPartition, "its controller epoch", p.state.ControllerEpoch, "epoch", t.claim.Epoch)
					continue
				}
				s, ok := next(p)
				if !ok {
					continue
				}
				s.ControllerEpoch = t.claim.Epoch
				entries = append(entries, zkmeta.PartitionEntry{TopicPartition: p.TopicPartition, State: s, ZkVersion: p.zkVersion})
				changing = append(changing, p)
			}
			results, err := t.fenced.UpdatePartitionStates(t.ctx, entries)
			if err != nil {
				return err
			}
			left = nil
			var b brokerUpdates
			for i, r := range results {
				p := changing[i]
				switch {
				case r.Err == nil:
					t.isrLog.note(t.st, p, r.State)
					t.st.setState(p, r.State, r.ZkVersion)
					done(&b, p)
				case errors.Is(r.Err, session.ErrBadVersion):
					t.st.setState(p, r.State, r.ZkVersion)
					left = append(left, p)
				default:
					t.logger.Warn("could not write a partition's state", "partition", p.TopicPartition, "err", r.Err)
				}
			}
			b.enqueue(t.st)
			t.isrLog.flush(t.logger)
		}
	}
	return nil
}

// onReplicasOffline handles replicas that went offline because a broker or a log directory
// failed. It first elects new leaders for the partitions that they led. Then it removes the
// replicas from all ISRs, except the last member of each.
func (t *term) onReplicasOffline(offline func(id int32, tp protocol.TopicPartition) bool) error {
	affected, err := t.replaceOfflineLeaders(offline)
	if err != nil {
		return err
	}
	return t.removeFromISRs(affected, offline)
}

// replaceOfflineLeaders elects leaders for partitions whose leader is offline, and for all
// others without a leader. It returns all partitions with an offline replica.
func (t *term) replaceOfflineLeaders(offline func(id int32, tp protocol.TopicPartition) bool) ([]*partition, error) {
	affected := t.st.selectPartitions(func(p *partition) bool {
		if !p.stored || p.status == statusDeleting {
			return false
		}
		for _, id := range p.assignment.Replicas {
			if offline(id, p.TopicPartition) {
				return true
			}
		}
		return false
	})
	for _, p := range affected {
		if p.state.Leader != zkmeta.NoLeader && !t.st.onlineOrShuttingDown(p.state.Leader, p.TopicPartition) {
			t.st.setOffline(p)
		}
	}
	return affected, t.electLeaderless()
}

// removeFromISRs removes offline replicas from the ISRs of partitions.
func (t *term) removeFromISRs(affected []*partition, offline func(id int32, tp protocol.TopicPartition) bool) error {
	next := func(p *partition) (zkmeta.PartitionState, bool) {
		return withoutReplicas(p.state, func(id int32) bool { return offline(id, p.TopicPartition) }, t.st.keepInISR(p))
	}
	err := t.updateStates(affected, next, func(b *brokerUpdates, p *partition) {
		b.addLeaderAndISR(t.st, p, p.assignment.Replicas, false)
	})
	if err != nil {
		return err
	}
	// Brokers need the new list of offline replicas even if no state was written.
	var b brokerUpdates
	for _, p := range affected {
		b.addState(t.st, p)
	}
	b.enqueue(t.st)
	return t.blockDeletions(offline)
}
