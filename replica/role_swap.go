package replica

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// roleSwapper replaces a partition's role, and tells the requests that wait.
type roleSwapper struct {
	shared    *shared
	roleState *roleState
	watchers  *watchers
	committer *Committer
}

// swapper returns the partition's roleSwapper. As a field, it would push every partition into a larger size class.
func (p *Partition) swapper() roleSwapper {
	return roleSwapper{shared: p.shared, roleState: &p.roleState, watchers: &p.watchers, committer: &p.Committer}
}

// setRole swaps the role and notifies everything that waits for the partition. change gets the current role and returns the next
// one, or nil to keep the current one. If change returns both a role and an error, setRole applies the role and returns the error.
func (s roleSwapper) setRole(change func(current *role) (*role, error)) (next *role, err error) {
	s.roleState.logMu.Lock() // waits for running appends, and blocks new ones
	next, err = change(s.roleState.Load())
	if next != nil {
		s.storeRole(next)
	}
	s.roleState.logMu.Unlock()
	if next == nil {
		return nil, err
	}
	if next.servesAsLeader() {
		s.resumeAsLeader(next)
	} else {
		s.committer.failWaitersWithReasonOf(next) // the waiting produces get the reason why this broker does not serve as leader
	}
	s.watchers.notify(allChanges, nil)
	return next, err
}

// storeRole makes next the current role. The caller holds roleState.logMu.
func (s roleSwapper) storeRole(next *role) {
	if next.isAssignedLeader {
		next.resignedEpochRef = &s.roleState.resignedEpoch // a pointer, so that the immutable role sees a later call of resign
		// One leadership can span several epochs. next.leadingSince is the first epoch of the leadership that next belongs to.
		current := s.roleState.Load()
		continuesLeadership := current.hasLedSince(next.leadingSince)
		if !continuesLeadership {
			s.beginLeadership(next)
		}
	}
	s.roleState.swapMu.Lock() // a leader's high watermark moves only under this lock
	s.roleState.Store(next)
	s.committer.advanceLocked(next) // a smaller ISR may allow a higher high watermark
	s.roleState.swapMu.Unlock()
}

// beginLeadership resets the state that lasts for one leadership.
func (s roleSwapper) beginLeadership(next *role) {
	// acks.end is the end of the records that may have been acknowledged with acks=1. A planned change of leader must not lose them.
	// The previous leader may have acknowledged any record that the log has now.
	logEnd := next.epochStart // the new epoch starts at the log end offset
	s.committer.acks.end.Store(logEnd)
	s.committer.acks.excuse.Store(nil)
	// A mirror must call BeginMirror again in each leadership.
	s.roleState.mirroring.Store(false)
	s.roleState.electionStopwatch.reset() // or the wait of a later election would count as over
}

// resumeAsLeader lets the waiting produces go on under the new leader role r.
func (s roleSwapper) resumeAsLeader(r *role) {
	s.committer.completeWaiters(r)        // the produces with acks=all
	s.committer.completeDiskWaits()       // the produces with acks=1 that wait, as during a change of leader
	s.shared.expected.add(s.roleState, r) // tracks the in-sync followers until their first fetch
}

// resign gives up the leadership in all epochs up to epoch and fails everything that waits for
// this leader. It does not wait for a disk.
func (s roleSwapper) resign(epoch int32) {
	s.roleState.swapMu.Lock()
	if epoch <= s.roleState.resignedEpoch.Load() {
		s.roleState.swapMu.Unlock()
		return
	}
	s.roleState.resignedEpoch.Store(epoch)
	s.roleState.swapMu.Unlock()
	s.committer.failWaiters(fmt.Errorf("%v: this broker has given up its leadership: %w", s.roleState.tp, kerr.NotLeaderForPartition))
	s.watchers.notify(allChanges, nil)
}
