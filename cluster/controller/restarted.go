package controller

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// renewEpochs gives a partition a new leader epoch if its leader has restarted while there was no controller. Such a leader may have
// lost records that other replicas or remote segments still have. If it wrote the same offsets in the same epoch again, the old records
// there would pass for the new ones. A partition with one replica and no tiered storage has its records nowhere else, so it is skipped
// to keep the start fast. The exception is a broker whose logs may have lost records (LogsInDoubt), because the partition may then get
// a gap. Clients that check epochs notice the loss only if that gap begins a new epoch.
//
// renewEpochs runs when this controller takes over. It only writes to ZooKeeper, because the controller's first requests to the
// brokers contain all states anyway.
func (e *elector) renewEpochs() error {
	var restarted []*partition
	for id, b := range e.st.brokers {
		for p := range e.st.assigned[id] {
			// Both numbers are ZooKeeper transaction ids: of the broker's registration, and of the last write of the partition's state.
			registeredSince := b.Epoch > p.mzxid
			if p.status == statusOnline && p.state.Leader == id && registeredSince {
				restarted = append(restarted, p)
			}
		}
	}
	sortPartitions(restarted)
	if len(restarted) == 0 {
		return nil
	}
	isTiered := func(string) bool { return false }
	if e.cfg.Settings.Broker().Remote != nil { // tiered storage is on
		tiered, err := dynconfig.TieredTopics(e.ctx, e.zk.Configs)
		if err != nil {
			return fmt.Errorf("reading which topics are tiered: %w", err)
		}
		isTiered = func(topic string) bool { return tiered[topic] != nil }
	}
	nextEpoch := func(p *partition) (next zkmeta.PartitionState, mustWrite bool) {
		next = p.state
		next.LeaderEpoch++
		mayGetGap := e.st.brokers[p.state.Leader].LogsInDoubt
		return next, len(p.assignment.Replicas) > 1 || isTiered(p.Topic) || mayGetGap
	}
	sendNothing := func(*brokerUpdates, *partition) {}
	return e.writer.update(restarted, nextEpoch, sendNothing)
}
