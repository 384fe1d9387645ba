package replica

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// This file replaces a partition's role, and tells the requests that wait.

// setRole swaps the role and notifies everything that waits for the partition. change gets the current role and returns the next
// one, or nil to keep the current one. If change returns both a role and an error, setRole applies the role and returns the error.
func (p *Partition) setRole(change func(current *role) (*role, error)) (next *role, err error) {
	p.roleState.logMu.Lock() // waits for running appends, and blocks new ones
	next, err = change(p.roleState.Load())
	if next != nil {
		p.storeRole(next)
	}
	p.roleState.logMu.Unlock()
	if next == nil {
		return nil, err
	}
	if next.servesAsLeader() {
		p.resumeAsLeader(next)
	} else {
		p.Committer.failWaitersWithReasonOf(next) // the waiting produces get the reason why this broker does not serve as leader
	}
	p.watchers.notify(allChanges, nil)
	return next, err
}

// storeRole makes next the current role. The caller holds roleState.logMu.
func (p *Partition) storeRole(next *role) {
	if next.isAssignedLeader {
		next.resignedEpochRef = &p.roleState.resignedEpoch // a pointer, so that the immutable role sees a later call of resign
		// One leadership can span several epochs. next.leadingSince is the first epoch of the leadership that next belongs to.
		current := p.roleState.Load()
		continuesLeadership := current.hasLedSince(next.leadingSince)
		if !continuesLeadership {
			p.beginLeadership(next)
		}
	}
	p.roleState.swapMu.Lock() // a leader's high watermark moves only under this lock
	p.roleState.Store(next)
	p.Committer.advanceLocked(next) // a smaller ISR may allow a higher high watermark
	p.roleState.swapMu.Unlock()
}

// beginLeadership resets the state that lasts for one leadership.
func (p *Partition) beginLeadership(next *role) {
	// acks.end is the end of the records that may have been acknowledged with acks=1. A planned change of leader must not lose them.
	// The previous leader may have acknowledged any record that the log has now.
	logEnd := next.epochStart // the new epoch starts at the log end offset
	p.Committer.acks.end.Store(logEnd)
	// A mirror must call BeginMirror again in each leadership.
	p.roleState.mirroring.Store(false)
	p.electionStopwatch.reset() // or the wait of a later election would count as over
}

// resumeAsLeader lets the waiting produces go on under the new leader role r.
func (p *Partition) resumeAsLeader(r *role) {
	p.Committer.completeWaiters(r)         // the produces with acks=all
	p.Committer.completeCoveredProduces()  // the produces with acks=1 that wait, as during a change of leader
	p.shared.expected.add(&p.roleState, r) // tracks the in-sync followers until their first fetch
	if r.localEnd() < r.log.EndOffset() {
		// With flush.messages=1, localEnd is the end of the synced records, and only those can be committed. Request an fsync of the
		// others, or they would wait for the next append.
		p.shared.syncer.request(&p.Committer)
	}
}

// resign gives up the leadership in all epochs up to epoch and fails everything that waits for
// this leader. It does not wait for a disk.
func (p *Partition) resign(epoch int32) {
	p.roleState.swapMu.Lock()
	if epoch <= p.roleState.resignedEpoch.Load() {
		p.roleState.swapMu.Unlock()
		return
	}
	p.roleState.resignedEpoch.Store(epoch)
	p.roleState.swapMu.Unlock()
	p.Committer.failWaiters(fmt.Errorf("%v: this broker has given up its leadership: %w", p.tp, kerr.NotLeaderForPartition))
	p.watchers.notify(allChanges, nil)
}
