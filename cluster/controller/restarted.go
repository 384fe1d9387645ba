package controller

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// renewEpochs gives a partition a new leader epoch if its leader has restarted while no controller ran, and other replicas
// or remote segments may have its records. That leader may have lost some. If it wrote the same offsets in the same epoch
// again, the old copies would count as copies of the new records. It sends nothing: the first updates of the term have
// all states.
func (e *elector) renewEpochs() error {
	var restarted []*partition
	for id, b := range e.st.brokers {
		for p := range e.st.assigned[id] {
			if p.status == statusOnline && p.state.Leader == id && b.Epoch > p.mzxid {
				restarted = append(restarted, p)
			}
		}
	}
	sortPartitions(restarted)
	if len(restarted) == 0 {
		return nil
	}
	isTiered := func(string) bool { return false }
	if e.cfg.Settings.Broker().Remote != nil {
		tiered, err := dynconfig.TieredTopics(e.ctx, e.zk.Configs)
		if err != nil {
			return fmt.Errorf("reading which topics are tiered: %w", err)
		}
		isTiered = func(topic string) bool { return tiered[topic] != nil }
	}
	return e.writer.update(restarted, func(p *partition) (zkmeta.PartitionState, bool) {
		next := p.state
		next.LeaderEpoch++
		return next, len(p.assignment.Replicas) > 1 || isTiered(p.Topic)
	}, func(*brokerUpdates, *partition) {})
}
