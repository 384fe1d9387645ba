package share

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// This file has the events about the acquisition locks that one session (a queue.Holder) has in a share-partition.

// acknowledge applies acks in memory. If they must also be stored, the state machine keeps pending, and completes it after the
// write. The response to the client waits until then. acknowledge does not start that write: the caller does, with p.step.
func (p *partition) acknowledge(h queue.Holder, acks []Ack, pending pendingAck) error {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	waits, err := p.machine.Acknowledge(h, acks, pending, p.input())
	if waits {
		pending.call.unfinished.Add(1) // under the lock, before another goroutine can complete the acknowledgement
	}
	return err
}

// endSession releases the records of a session.
func (p *partition) endSession(h queue.Holder) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.EndSession(h, p.input())
}

func (p *partition) sessionHoldsRecords(h queue.Holder) bool {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	holdsRecords, _ := p.machine.LocksOf(h).Any(p.rules()) // the second result says whether a record is in its last delivery
	return holdsRecords
}

func (p *partition) sessionHoldsLastDelivery(h queue.Holder) bool {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	_, holdsLastDelivery := p.machine.LocksOf(h).Any(p.rules())
	return holdsLastDelivery
}

func (p *partition) sessionHoldsFirstRecordOf(h queue.Holder, d Delivery) bool {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	return p.machine.LocksOf(h).Holds(d)
}

func (p *partition) countHeld(h queue.Holder) int64 {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	return p.machine.LocksOf(h).Count()
}

// deliveredAt returns when a session has acquired the record at an offset, or queue.Never if it does not hold that record.
func (p *partition) deliveredAt(h queue.Holder, offset int64) time.Duration {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	return p.machine.LocksOf(h).DeliveredAt(offset)
}

// renewLocks renews the locks of the records that a session has acquired at deliveredSince or later.
func (p *partition) renewLocks(h queue.Holder, deliveredSince time.Duration, rules *queue.Rules, now time.Duration) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.LocksOf(h).Renew(deliveredSince, rules, now)
}

// stretchLocks extends each lock of a session to times × the lock duration, counted from the record's delivery.
func (p *partition) stretchLocks(h queue.Holder, times int) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.LocksOf(h).Stretch(times, p.rules())
}

// makeLocksTimed makes the locks of a session expire after the lock duration. It matters in a group with gracchus.lock=session,
// whose locks otherwise last as long as the session.
func (p *partition) makeLocksTimed(h queue.Holder) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.LocksOf(h).MakeTimed(p.rules(), p.manager.now())
}
