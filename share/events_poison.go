package share

import (
	"github.com/gracchus-mq/gracchus/share/internal/member"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// When a member crashes or stops while it holds several records, one of them may be to blame: a poison record. This file
// has the events of a share-partition that find such a record, and spare the others.

// withoutUnprocessed returns the acknowledgements of a closing session without the releases of unprocessed records. These records
// stay locked, so that giveBack can undo their deliveries.
//
// A member is assumed to work in the order of delivery. So a record counts as processed if the member got it before an accepted or
// rejected one. The record at failedOffset, which is blamed for the stop, counts as processed too. failedOffset may be queue.NoOffset.
func (p *partition) withoutUnprocessed(h queue.Holder, acks []Ack, failedOffset int64) []Ack {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	return p.machine.LocksOf(h).WithoutUnprocessed(acks, failedOffset)
}

// giveBack undoes the unacknowledged deliveries of a member that stops, so that they do not count against the delivery limit. Only
// the delivery of failedOffset still counts.
//
// abandonsFirst says that the member has not finished the very first record that it got from here. The share-partition then suspects
// a poison record, and gives the next new member only a single record.
func (p *partition) giveBack(h queue.Holder, failedOffset int64, abandonsFirst bool) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	locks := p.machine.LocksOf(h)
	locks.GiveBack(failedOffset, p.rules())
	if abandonsFirst {
		locks.SetFirstAbandoned(true)
	}
}

// clearAbandoned ends the suspicion that giveBack has begun.
func (p *partition) clearAbandoned(h queue.Holder) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.LocksOf(h).SetFirstAbandoned(false)
}

// exclusiveNeed returns why the share-partition needs an exclusive delivery, or the zero value.
func (p *partition) exclusiveNeed() member.Need {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	return p.machine.ExclusiveNeed(p.input())
}

// setExclusive records whether the record that a session holds is an exclusive delivery.
func (p *partition) setExclusive(h queue.Holder, exclusive bool) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.LocksOf(h).SetExclusive(exclusive, p.rules())
}
