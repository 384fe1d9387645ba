package state

import (
	"github.com/twmb/franz-go/pkg/kerr"
)

// This file keeps late requests from damaging the stored state of a share-partition. The leader epoch fences earlier leaders of the
// partition, and the state epoch fences the writers of an earlier state.
//
// A request with the flag Guarded is stricter than in Kafka. A guarded OpInitialize keeps an existing state, and a guarded OpWrite
// needs exactly the stored state epoch.

// refusal returns why the state does not accept a request, or nil.
func (m *machine) refusal(r *Request) error {
	switch r.Op {
	case OpInitialize:
		replacesState := m.exists && !r.Guarded
		if replacesState && isOlderEpoch(r.StateEpoch, m.stateEpoch) {
			return kerr.FencedStateEpoch
		}
	case OpRead:
		return m.checkLeader(r)
	case OpWrite:
		if err := m.checkLeader(r); err != nil {
			return err
		}
		return m.checkStateEpoch(r)
	}
	return nil
}

// checkLeader returns an error unless the sender of a read or write may use the state.
func (m *machine) checkLeader(r *Request) error {
	switch {
	case !m.exists:
		return ErrNotInitialized
	case isOlderEpoch(r.LeaderEpoch, m.leaderEpoch):
		return kerr.FencedLeaderEpoch
	case r.pageOffset > 0 && m.leaderEpoch == epochNeverRead:
		// The leader asks for a further page of a long state, but no leader has read this state yet. So the state was replaced after
		// the first page.
		return kerr.FencedStateEpoch
	}
	return nil
}

// checkStateEpoch returns an error if a write is meant for another state.
func (m *machine) checkStateEpoch(r *Request) error {
	if isOlderEpoch(r.StateEpoch, m.stateEpoch) {
		return kerr.FencedStateEpoch
	}
	// An equal state epoch is not enough, because a group that was deleted and made again repeats its state epochs.
	hasReadThisState := r.StateEpoch == m.stateEpoch && m.leaderEpoch != epochNeverRead
	if r.Guarded && !hasReadThisState {
		return kerr.FencedStateEpoch
	}
	return nil
}

// isOlderEpoch reports whether the epoch of a request is below the stored one. −1 means that the request has no epoch.
func isOlderEpoch(epoch, storedEpoch int32) bool { return epoch != -1 && epoch < storedEpoch }
