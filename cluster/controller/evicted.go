package controller

import (
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file finds out which brokers are evicted. An eviction may be a mistake, so an evicted broker stays in the ISRs that would
// be too small without it (see package election).
//
// Each broker that takes part in fail-over has a "member znode". That znode outlasts an eviction, and disappears with the session.

// loadEvicted finds the evicted brokers when this broker becomes the controller. It skips those that have registered again.
func (t *term) loadEvicted() error {
	members, err := t.zk.Members.List(t.ctx, t.watch.members)
	for _, m := range members {
		if m.Evicted && t.st.brokers[m.Broker] == nil {
			t.st.evicted[m.Broker] = m.Session
		}
	}
	return err
}

// updateEvicted updates the set of evicted brokers after registrations have changed. failed has the brokers whose registration
// has just ended; they are still in t.st.brokers. started has the new registrations. A failed broker counts as evicted if its
// session still has a member znode. A broker that registers again in the same session stays in the set until onBrokerStartup removes it.
//
// It returns the brokers whose earlier eviction has ended. An eviction ends with the broker's session. It also ends when another
// process registers with the same id, because that process may have lost records, and must not inherit a place in the ISRs.
func (t *term) updateEvicted(failed map[int32]bool, started []zkmeta.LiveBroker) (ended map[int32]bool, err error) {
	if len(failed)+len(t.st.evicted) == 0 {
		return nil, nil
	}
	members, err := t.zk.Members.List(t.ctx, t.watch.members)
	if err != nil {
		return nil, err
	}
	// Add all failed brokers for now. The second loop removes those that are not evicted.
	for id := range failed {
		t.st.evicted[id] = t.st.brokers[id].Session
	}
	ended = map[int32]bool{}
	for id, sessionID := range t.st.evicted {
		hasMemberZnode := slices.ContainsFunc(members, func(m zkmeta.Member) bool { return m.Broker == id && m.Session == sessionID })
		replaced := slices.ContainsFunc(started, func(b zkmeta.LiveBroker) bool { return b.ID == id && b.Session != sessionID })
		if hasMemberZnode && !replaced {
			continue
		}
		delete(t.st.evicted, id)
		if !failed[id] {
			ended[id] = true
		}
	}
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
