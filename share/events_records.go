package share

import (
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// This file passes the events about records to the state machine of a share-partition.
//
// The log is never read while p.mu is held. Work with the log therefore takes a pair of events. The method beginX returns a
// machine.Lookup with the offsets to look up. The finder reads the log, and passes what it has found to endX.

// beginAcquire returns the offsets that a fetch could get, appended to scratch. In got, it sets only awaitsCoordinator.
// The caller holds finder.mu, which admits one acquisition at a time.
func (p *partition) beginAcquire(limits queue.Limits, scratch []Range, got *acquisition) (machine.Lookup, *queue.Rules, error) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	in := p.input()
	lookup, err := p.machine.BeginAcquire(limits, scratch, in)
	got.awaitsCoordinator = p.machine.AwaitsCoordinator(in.Now)
	return lookup, in.Rules, err
}

// endAcquire gives the session s the records that the caller has found in the log.
func (p *partition) endAcquire(s *session, lookup *machine.Lookup, found *machine.Found) []Delivery {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	// A closed session must get no records, because it would never release them. If it closes after this check, its call of
	// endSession waits for p.mu, and then releases these records too.
	if s.closed.Load() {
		return nil
	}
	return p.machine.EndAcquire(s.holder, lookup, *found, p.input())
}

// nextFetchRange returns the offsets from the first acquirable one to the end of what the group may read. ok is false if no
// record is acquirable.
func (p *partition) nextFetchRange() (r Range, ok bool, err error) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	in := p.input()
	first, ok, err := p.machine.NextFetchOffset(in)
	return Range{First: first, Last: in.LogEnd - 1}, ok, err
}

// beginKeyRead returns the offsets whose keys the caller should read in an ordered queue. The parameter ahead is the number of
// undelivered records whose keys should be known in advance.
func (p *partition) beginKeyRead(ahead int64) (machine.Lookup, *queue.Rules) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	in := p.input()
	return p.machine.KeysWanted(ahead, in), in.Rules
}

// endKeyRead takes the keys that the caller has read.
func (p *partition) endKeyRead(lookup *machine.Lookup, runs []queue.KeyRun) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.AddKeys(lookup, runs, p.input())
}

// successorOffsets returns the offsets of the successors of the expired or removed records in found. These may have expired or been
// removed too. The caller looks them up before it calls endAcquire or endTTLCheck, so that one event can finish them all.
func (p *partition) successorOffsets(lookup *machine.Lookup, found []queue.LogRange) []Range {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	return p.machine.Successors(lookup, found, p.input())
}

// beginTTLCheck returns the offsets of the records that would be the first to exceed the group's TTL.
func (p *partition) beginTTLCheck() (machine.Lookup, *queue.Rules) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	in := p.input()
	return p.machine.Oldest(in), in.Rules
}

// endTTLCheck finishes the records that the caller has found to be expired.
func (p *partition) endTTLCheck(lookup *machine.Lookup, found *machine.Found) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.ExpireRecords(lookup, *found, p.input())
}

// beginCompactionCheck returns the offsets in r whose records block later ones. The caller checks whether compaction has removed
// them. One call might examine only the beginning of r. next says where to continue.
func (p *partition) beginCompactionCheck(r Range) (lookup machine.Lookup, next int64, rules *queue.Rules) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	in := p.input()
	lookup, next = p.machine.FirstOfKeys(r, in)
	return lookup, next, in.Rules
}

// endCompactionCheck takes the offsets whose records compaction has removed. Such a record cannot be retried, so its wait for a retry
// ends. Otherwise the later records with its key would wait in vain.
func (p *partition) endCompactionCheck(lookup *machine.Lookup, removed []Range) {
	p.mu.Lock()
	defer p.unlockAndRunEffects()
	p.machine.MarkRemoved(lookup, removed, p.input())
}
