package controller

import (
	"maps"
	"reflect"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file follows the brokers' registrations in ZooKeeper, and handles brokers that fail.

// readBrokers reads the registrations, and handles the brokers that have failed, started or changed. A broker with a new epoch
// has restarted, and counts as both failed and started.
func (t *term) readBrokers() error {
	live, err := t.listBrokers()
	if err != nil {
		return err
	}
	changes := t.st.compareRegistrations(live)
	// An eviction may be a mistake, so an evicted broker stays in ISRs that would otherwise be too small. updateEvicted keeps track of
	// the evicted brokers.
	//
	// An evicted broker is handled twice. It is in failed when it loses its registration. It is in goneForGood when its session has
	// ended too, or another process has registered with its id.
	goneForGood, err := t.updateEvicted(changes.failed, changes.started)
	if err != nil {
		return err
	}
	if len(changes.failed) > 0 {
		if err := t.onBrokerFailure(changes.failed); err != nil {
			return err
		}
	}
	if err := t.onEvictedGone(goneForGood); err != nil {
		return err
	}
	if len(changes.started) > 0 {
		return t.onBrokerStartup(changes.started) // also sends the changed registrations
	}
	if changes.newAddressOrRack {
		t.updateLiveBrokers()
	}
	return nil
}

type brokerChanges struct {
	started          []zkmeta.LiveBroker
	failed           map[int32]bool
	newAddressOrRack bool // a running broker has new endpoints or a new rack
}

// compareRegistrations finds the brokers that have started or failed. It also stores the new endpoints and racks of the others.
func (s *state) compareRegistrations(live []zkmeta.LiveBroker) brokerChanges {
	registered := make(map[int32]bool, len(live))
	changes := brokerChanges{failed: map[int32]bool{}}
	for _, b := range live {
		registered[b.ID] = true
		known, ok := s.brokers[b.ID]
		switch {
		case !ok:
			changes.started = append(changes.started, b)
		case known.Epoch != b.Epoch:
			changes.failed[b.ID] = true
			changes.started = append(changes.started, b)
		case !reflect.DeepEqual(known.Endpoints, b.Endpoints) || known.Rack != b.Rack || known.EmptyRack != b.EmptyRack:
			if known.outbox == nil { // it lacked the controller's listener, and may have it now; treat it as new
				changes.started = append(changes.started, b)
				continue
			}
			known.LiveBroker = b
			changes.newAddressOrRack = true
		}
	}
	for id := range s.brokers {
		if !registered[id] {
			changes.failed[id] = true
		}
	}
	return changes
}

// onBrokerFailure handles brokers whose registration has ended. Other replicas take over
// their leaderships.
func (t *term) onBrokerFailure(ids map[int32]bool) error {
	for id := range ids {
		t.logger.Info("a broker's registration has ended", "broker", id)
		if o := t.st.brokers[id].outbox; o != nil {
			o.close()
		}
		delete(t.st.brokers, id)
		t.st.stopAwaitingDeletionsOn(id) // reassignments no longer wait for it to delete their old replicas
	}
	t.updateLiveBrokers()
	return t.onBrokersOffline(ids)
}

func (t *term) onBrokersOffline(ids map[int32]bool) error {
	affected := t.st.hostedBy(slices.Collect(maps.Keys(ids))...)
	return t.onReplicasOffline(affected, func(id int32, _ protocol.TopicPartition) bool { return ids[id] })
}

// listBrokers reads the registrations and arms their watches.
func (t *term) listBrokers() ([]zkmeta.LiveBroker, error) {
	live, malformed, err := t.registrations.Read(t.ctx, t.claim.Session)
	for _, err := range malformed {
		t.logger.Error("cannot read a broker's registration; the controller ignores the broker", "err", err)
	}
	return live, err
}

// updateLiveBrokers sends the set of live brokers to all brokers.
func (t *term) updateLiveBrokers() {
	live := newBrokerSet(t.st.liveBrokers(), t.cfg.InterBroker)
	for _, b := range t.st.brokers {
		if b.outbox != nil {
			endpoint, _ := cluster.EndpointOf(b.LiveBroker, t.cfg.Listener)
			b.outbox.setBrokers(live, endpoint)
		}
	}
	t.publish() // updates what other goroutines can read of the term
}
