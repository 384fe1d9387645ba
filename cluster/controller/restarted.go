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
	restarted := e.st.selectPartitions(func(p *partition) bool {
		leader := e.st.brokers[p.state.Leader]
		return p.status == statusOnline && leader != nil && leader.Epoch > p.mzxid
	})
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
