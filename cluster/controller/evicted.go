package controller

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Other brokers evict a broker after a second of silence, and they may be wrong. That must not make records less safe.
// So an evicted broker loses its leaderships at once, but leaves only those ISRs that keep enough live members. It
// leaves the others when its session ends, as without the eviction. No unclean election passes it over before then.

// loadEvicted finds the evicted brokers at the start of a term.
func (t *term) loadEvicted() error {
	members, err := t.zk.Members.List(t.ctx, t.watch.brokers)
	for _, m := range members {
		if m.Evicted && t.st.brokers[m.Broker] == nil {
			t.st.evicted[m.Broker] = m.Session
		}
	}
	return err
}

// updateEvicted finds out which of the failed brokers were evicted: their session still has a member node. It returns
// those of earlier evictions whose session has ended, or whose id another process has registered. That process may have
// lost records.
func (t *term) updateEvicted(failed map[int32]bool, started []zkmeta.LiveBroker) (ended map[int32]bool, err error) {
	if len(failed)+len(t.st.evicted) == 0 {
		return nil, nil
	}
	members, err := t.zk.Members.List(t.ctx, t.watch.brokers)
	if err != nil {
		return nil, err
	}
	for id := range failed {
		t.st.evicted[id] = t.st.brokers[id].Session
	}
	ended = map[int32]bool{}
	maps.DeleteFunc(t.st.evicted, func(id int32, s session.ID) bool {
		alive := slices.ContainsFunc(members, func(m zkmeta.Member) bool { return m.Broker == id && m.Session == s })
		replaced := slices.ContainsFunc(started, func(b zkmeta.LiveBroker) bool { return b.ID == id && b.Session != s })
		if (!alive || replaced) && !failed[id] {
			ended[id] = true
		}
		return !alive || replaced
	})
	return ended, nil
}

// onEvictedGone removes brokers from the ISRs that have kept them since their eviction.
func (t *term) onEvictedGone(ids map[int32]bool) error {
	if len(ids) == 0 {
		return nil
	}
	t.logger.Info("the sessions of evicted brokers have ended", "brokers", slices.Sorted(maps.Keys(ids)))
	return t.onReplicasOffline(func(id int32, _ protocol.TopicPartition) bool { return ids[id] })
}

// readMinInSync reads min.insync.replicas of the topics with an evicted broker in an ISR.
func (t *term) readMinInSync(partitions []*partition) error {
	var entities []zkmeta.ConfigEntity
	var last *topic
	for _, p := range partitions { // ordered by topic
		if p.topic != last && t.st.hasEvictedInISR(p) {
			last = p.topic
			entities = append(entities, zkmeta.TopicConfig(p.Topic))
		}
	}
	if len(entities) == 0 {
		return nil
	}
	configs, err := t.zk.Configs.GetAll(t.ctx, entities)
	if err != nil {
		return fmt.Errorf("reading min.insync.replicas: %w", err)
	}
	for _, c := range configs {
		topic := t.st.topics[c.Entity.Name()]
		if c.Err != nil {
			t.logger.Error("cannot read a topic's configuration; evicted brokers stay in its ISRs", "topic", topic.name, "err", c.Err)
			topic.minInSync = math.MaxInt
			continue
		}
		topic.minInSync = int(t.cfg.Settings.Topic(c.Values).MinInsyncReplicas)
	}
	return nil
}

func (s *state) isEvicted(id int32) bool {
	_, evicted := s.evicted[id]
	return evicted
}

func (s *state) hasEvictedInISR(p *partition) bool {
	return slices.ContainsFunc(p.state.ISR, s.isEvicted)
}

// needsEvicted reports whether a member of an ISR is evicted, and the live members are too few without it.
func (s *state) needsEvicted(p *partition, member int32) bool {
	return s.isEvicted(member) && len(filter(p.state.ISR, s.onlineReplica(p))) < max(2, p.topic.minInSync)
}
