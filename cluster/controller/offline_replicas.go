package controller

import (
	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// onReplicasOffline handles replicas that went offline because a broker or a log directory failed. affected are their
// partitions, sorted. It first elects new leaders for the partitions that they led. Then it removes the replicas from all
// ISRs, except the last member of each.
func (t *term) onReplicasOffline(affected []*partition, offline func(id int32, tp protocol.TopicPartition) bool) error {
	if err := t.replaceOfflineLeaders(affected); err != nil {
		return err
	}
	if err := t.removeFromISRs(affected, offline); err != nil {
		return err
	}
	t.deleter.block(offline) // topic deletions must now wait for these replicas
	return nil
}

func (t *term) replaceOfflineLeaders(affected []*partition) error {
	for _, p := range affected {
		if p.state.Leader != zkmeta.NoLeader && t.st.deadOrDirFailed(p.state.Leader, p.TopicPartition) {
			t.st.setOffline(p)
		}
	}
	if err := t.readMinInSync(affected); err != nil { // one read for the elections and the ISRs
		return err
	}
	return t.electLeaderless()
}

// electLeaderless tries again to find leaders for all partitions without one. Those with a state in ZooKeeper get an election at
// once. New partitions are queued for the creator, which writes their first states later.
func (t *term) electLeaderless() error {
	var withoutState, offline []*partition
	for _, p := range inOrder(t.st.leaderless) {
		if p.hasStateZnode {
			offline = append(offline, p)
		} else {
			withoutState = append(withoutState, p)
		}
	}
	t.creator.queue = withoutState // this includes the partitions that were queued before
	var noLogEnds partitionLogs
	return t.elector.electAll(election.LeaderOffline, offline, noLogEnds)
}

// removeFromISRs removes offline replicas from the ISRs of partitions. It sends the states of all affected partitions to the
// brokers, even of those whose ISR has not changed, because the brokers need the new lists of offline replicas.
func (t *term) removeFromISRs(affected []*partition, offline func(id int32, tp protocol.TopicPartition) bool) error {
	written, err := t.shrinkISRs(affected, offline)
	if err != nil {
		return err
	}
	unwritten := brokerUpdates{states: lists.WithoutFunc(affected, func(p *partition) bool { return written[p] })}
	unwritten.enqueue(t.st)
	return nil
}

func (t *term) shrinkISRs(affected []*partition, offline func(id int32, tp protocol.TopicPartition) bool) (map[*partition]bool, error) {
	next := func(p *partition) (zkmeta.PartitionState, bool) {
		failed := func(id int32) bool { return offline(id, p.TopicPartition) }
		return t.st.choose(p, election.Event{Kind: election.ReplicasOffline, Leaves: failed})
	}
	written := map[*partition]bool{}
	err := t.writer.update(affected, next, func(b *brokerUpdates, p *partition) {
		written[p] = true
		b.announce(p)
	})
	return written, err
}
