package share

import (
	"context"
	"sync"

	"github.com/gracchus-mq/gracchus/share/internal/member"
)

// This file keeps the member's state machine informed of its fetches, acknowledgements and deliveries.

// exclusiveState is the state machine that decides on the exclusive deliveries to a session's member, with its lock.
type exclusiveState struct {
	mu      sync.Mutex // no other lock is taken while it is held, except that of foreignClaims
	machine member.Machine[*Call, *partition]
	// stopRepeating ends the goroutine that repeats this broker's claim. It is nil without a claim.
	stopRepeating context.CancelFunc
}

func (es *exclusiveState) lock() { es.mu.Lock() }

// unlock releases mu. If the claim has ended while mu was held, it first stops the goroutine that repeats the claim.
func (es *exclusiveState) unlock() {
	state, _ := es.machine.CurrentClaim()
	if state == member.Unclaimed && es.stopRepeating != nil {
		es.stopRepeating()
		es.stopRepeating = nil
	}
	es.mu.Unlock()
}

// beginAttempt says how the next attempt of a fetch must deal with claims.
func (es *exclusiveState) beginAttempt() member.Plan {
	es.lock()
	defer es.unlock()
	return es.machine.BeginAttempt()
}

func (es *exclusiveState) endAttempt() {
	es.lock()
	defer es.unlock()
	es.machine.EndAttempt()
}

func (es *exclusiveState) acknowledged() {
	es.lock()
	defer es.unlock()
	es.machine.Acknowledged()
}

type partitionDelivery = member.PartitionDelivery[*partition]

// recordDeliveries passes the records of an attempt to the member's state machine, and carries out the effects. need is
// the reason for an exclusive delivery, or the zero value.
func (f *fetch) recordDeliveries(need member.Need) {
	if f.records == 0 {
		return
	}
	s := f.session
	// firstDeliveries has the first acquired range of each share-partition.
	response := member.Response[*partition]{Deliveries: f.firstDeliveries, Need: need}
	// A "sole record" is in its last delivery, and is all that the member holds. It counts as exclusive until the member gets more.
	if f.gotSoleRecord() {
		response.SoleRecordIn = f.firstDeliveries[0].Partition
	}
	s.exclusive.lock()
	effects := s.exclusive.machine.RecordResponse(response)
	s.exclusive.unlock()

	if p := effects.UnmarkSoleRecord; p != nil { // the member's earlier sole record is no longer its only one
		p.setExclusive(s.holder, false)
	}
	if p := effects.MarkSoleRecord; p != nil {
		p.setExclusive(s.holder, true)
	}
	if effects.ClearAbandoned { // a new member has got its first records, so these share-partitions need not wait for another
		for _, d := range f.firstDeliveries {
			d.Partition.clearAbandoned(s.holder)
		}
	}
}

// gotSoleRecord reports whether the fetch has got a sole record. Only a cluster of one broker can know that without a claim. The fetch
// must have records.
func (f *fetch) gotSoleRecord() bool {
	s := f.session
	deliveryCount := f.firstDeliveries[0].Count
	isLastDelivery := f.records == 1 && deliveryCount == s.rules().DeliveryLimit
	return isLastDelivery && !s.manager.hasPeers() && s.held() == 1
}
