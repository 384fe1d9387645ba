package controller

import (
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Other brokers evict a broker after a second of silence, and they may be wrong. So elections treat an evicted broker
// with more care than one whose session has ended (see package election). This file finds out which brokers are evicted.

// loadEvicted finds the evicted brokers at the start of a term.
func (t *term) loadEvicted() error {
	members, err := t.zk.Members.List(t.ctx, t.watch.members)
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
	members, err := t.zk.Members.List(t.ctx, t.watch.members)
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
	return t.onBrokersOffline(ids)
}
