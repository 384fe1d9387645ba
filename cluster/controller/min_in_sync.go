package controller

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file caches min.insync.replicas for each topic. Elections need the setting for two decisions:
//
//   - The ELR has replicas that left the ISR while it was smaller than the setting. No record is committed in that time, so
//     they still have all committed records.
//   - An evicted broker leaves an ISR only if enough replicas remain.

// ConfigChanged must be called after the configuration of a topic has changed, or with "" after the defaults have. It
// returns at once, and does nothing if this broker is not the controller.
func (c *Controller) ConfigChanged(topic string) {
	if c.activeTerm() == nil {
		return // a later controller reads the configuration itself
	}
	c.inbox.put(func(e *events) {
		if e.configs == nil {
			e.configs = map[string]bool{}
		}
		e.configs[topic] = true
	})
}

// configsChanged runs in the event loop after ConfigChanged. It drops the cached min.insync.replicas of these topics, and
// checks their ELRs against the new values. The topic "" stands for the defaults, which affect all topics.
func (w *stateWriter) configsChanged(topics map[string]bool) error {
	if topics[""] {
		for _, t := range w.st.topics {
			t.hasMinInSync = false
		}
		return w.checkAllELRs()
	}
	var partitions []*partition
	for name := range topics {
		t := w.st.topics[name]
		if t == nil {
			continue
		}
		t.hasMinInSync = false
		for _, p := range t.partitions {
			if len(p.state.ELR) > 0 {
				partitions = append(partitions, p)
			}
		}
	}
	sortPartitions(partitions)
	return w.checkELRs(partitions)
}

func (w *stateWriter) checkAllELRs() error { return w.checkELRs(inOrder(w.st.withELR)) }

// checkELRs empties the ELR of each partition whose ISR now has at least min.insync.replicas members, because the setting was
// lowered. Such a partition commits records again, and the replicas in the ELR will lack them.
func (w *stateWriter) checkELRs(partitions []*partition) error {
	next := func(p *partition) (state zkmeta.PartitionState, changed bool) {
		if !p.inUse() {
			return p.state, false
		}
		return w.st.choose(p, election.Event{Kind: election.MinInSyncChanged})
	}
	return w.update(partitions, next, (*brokerUpdates).announce)
}

// readMinInSync reads min.insync.replicas for the topics of these partitions. It skips topics whose value is cached, and
// partitions with only one replica, where the setting decides nothing.
func (s *shared) readMinInSync(partitions []*partition) error {
	var entities []zkmeta.ConfigEntity
	topics := map[string]*topic{}
	for _, p := range partitions {
		if !p.topic.hasMinInSync && len(p.assignment.Replicas) > 1 && topics[p.Topic] == nil {
			topics[p.Topic] = p.topic
			entities = append(entities, zkmeta.TopicConfig(p.Topic))
		}
	}
	if len(entities) == 0 {
		return nil
	}
	configs, err := s.zk.Configs.GetAll(s.ctx, entities)
	if err != nil {
		return fmt.Errorf("reading min.insync.replicas: %w", err)
	}
	for _, c := range configs {
		t := topics[c.Entity.Name()]
		t.minInSync = 0 // means "unknown"
		t.hasMinInSync = true
		if c.Err != nil {
			s.logger.Error("cannot read a topic's configuration; evicted brokers stay in its ISRs, and it has no eligible leader replicas",
				"topic", t.name, "err", c.Err)
			continue
		}
		t.minInSync = int(s.cfg.Settings.Topic(c.Values).MinInsyncReplicas)
	}
	return nil
}
