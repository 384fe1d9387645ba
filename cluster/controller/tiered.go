package controller

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// renewTieredEpochs gives a tiered partition a new leader epoch if its leader has restarted while no controller ran.
// That leader may have lost its log. If it wrote the same offsets in the same epoch again, the old remote segments
// would count as copies of the new records. It sends nothing: the first updates of the term have all states.
func (e *elector) renewTieredEpochs() error {
	if e.cfg.Settings.Broker().Remote == nil {
		return nil
	}
	restarted := e.st.selectPartitions(func(p *partition) bool {
		leader := e.st.brokers[p.state.Leader]
		return p.status == statusOnline && leader != nil && leader.Epoch > p.mzxid
	})
	if len(restarted) == 0 {
		return nil
	}
	tiered, err := dynconfig.TieredTopics(e.ctx, e.zk.Configs)
	if err != nil {
		return fmt.Errorf("reading which topics are tiered: %w", err)
	}
	return e.writer.update(restarted, func(p *partition) (zkmeta.PartitionState, bool) {
		next := p.state
		next.LeaderEpoch++
		return next, tiered[p.Topic] != nil
	}, func(*brokerUpdates, *partition) {})
}
