package replica

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// followerTracker tracks the followers of a partition that this broker leads, and changes the ISR.
//
// It has no state of its own. The followers' progress and the ISR are valid for one leader epoch only, so they are part of the
// leader's role. Within an epoch only the tracker changes the ISR, by replacing the role under roleState.swapMu.
type followerTracker struct {
	shared    *shared
	roleState *roleState
	watchers  *watchers
	committer *Committer
}

// FollowerState is what a Fetch request says about the follower that sends it.
type FollowerState struct {
	// BrokerEpoch is the follower's broker epoch (KIP-903), −1 if the request has none.
	BrokerEpoch int64
	LogStart    int64
	// New is true when the request has just arrived, and false when a fetch that has waited for records is read again. Only
	// a new request shows the follower's position: during the wait the follower may have restarted and lost records.
	New bool
}

// recordedFetch says what a fetch has shown about its sender.
type recordedFetch struct {
	isReplica       bool // the sender is one of the partition's followers
	logStartChanged bool // its log start offset differs from that in its previous fetch
	offsetWentBack  bool // its fetch offset is below that of its previous fetch
}

// followerFetched records a follower's fetch: the follower has everything below req.Offset.
// This can advance the high watermark, complete produces, and let the follower join the ISR.
//
// The error wraps kerr.NotLeaderForPartition if the follower has already fetched with a newer
// broker epoch. Such an old fetch may have waited since before the follower lost records in a
// power failure.
func (t *followerTracker) followerFetched(r *role, req *ReadRequest, leaderEnd int64) error {
	tracked := r.followers
	if tracked == nil { // this broker is not the leader
		return nil
	}
	outcome, err := t.recordFetch(tracked, req, leaderEnd)
	if err != nil {
		return err
	}
	if !outcome.isReplica {
		return nil // not reached: the caller has checked that
	}
	t.applyFollowerProgress(tracked, req.ReplicaID, req.Wakeups)
	// A damaged or older checkpoint file can have lowered this log's start offset. The follower's start offset can bring it back.
	startRestored := r.log.Retention.RestoreStartOffset(req.Follower.LogStart)
	// Two kinds of waiting requests must look at the partition again:
	//
	//   - A DeleteRecords request waits for the follower's log start offset.
	//   - The follower's own fetch may wait at offset 100, while an abandoned fetch for 90 has arrived late and was just recorded.
	//     The waiting fetch notices the wrong offset, and the follower's next request corrects it.
	if outcome.logStartChanged || outcome.offsetWentBack || startRestored {
		t.watchers.notify(allChanges, nil)
	}
	return nil
}

// recordFetch stores the offsets and the broker epoch of a follower's fetch.
func (t *followerTracker) recordFetch(tracked *followers, req *ReadRequest, leaderEnd int64) (recordedFetch, error) {
	now := time.Now()
	tracked.mu.Lock()
	defer tracked.mu.Unlock()
	f := tracked.find(req.ReplicaID)
	if f == nil {
		return recordedFetch{}, nil
	}
	if epoch := req.Follower.BrokerEpoch; epoch >= 0 && epoch < f.brokerEpoch {
		return recordedFetch{}, fmt.Errorf("%v: broker %d fetches with broker epoch %d, but has already fetched with the newer epoch %d: %w",
			t.roleState.tp, req.ReplicaID, epoch, f.brokerEpoch, kerr.NotLeaderForPartition)
	}
	f.brokerEpoch = max(f.brokerEpoch, req.Follower.BrokerEpoch)
	outcome := recordedFetch{isReplica: true, logStartChanged: f.start != req.Follower.LogStart, offsetWentBack: req.Offset < f.end}
	f.fetch(req.Follower.LogStart, req.Offset, leaderEnd, now)
	return outcome, nil
}

// applyFollowerProgress updates the high watermark and the ISR after a fetch. It does nothing if tracked belongs to an earlier
// leadership. If toWake is not nil, the waiting fetches are added to it, and the caller wakes them later.
func (t *followerTracker) applyFollowerProgress(tracked *followers, id int32, toWake *Wakeups) {
	t.roleState.swapMu.Lock()
	r := t.roleState.Load()
	if r.followers != tracked {
		t.roleState.swapMu.Unlock()
		return
	}
	watermarkMoved := t.committer.advanceLocked(r)
	shouldJoin := t.shouldJoinISR(r, id) // compared with the current high watermark
	t.roleState.swapMu.Unlock()
	if watermarkMoved {
		t.committer.announce(r, Commits, toWake)
	}
	t.committer.completeReplicatedProduces()
	if shouldJoin {
		t.proposeISR(func(r *role) []int32 {
			if !t.shouldJoinISR(r, id) { // check again, because swapMu was released in between
				return nil // propose nothing
			}
			return append(slices.Clip(r.isr), id)
		})
	}
}

// shouldJoinISR reports whether to propose adding a follower to the ISR. The caller holds
// roleState.swapMu.
func (t *followerTracker) shouldJoinISR(r *role, id int32) bool {
	if !r.leads() || r.proposedISR != nil || slices.Contains(r.isr, id) {
		return false
	}
	r.followers.mu.Lock()
	f := r.followers.find(id)
	caughtUp := f != nil && canJoinISR(f, r.log.HighWatermark(), r.epochStart)
	r.followers.mu.Unlock()
	// A follower with an unreliable network connection is admitted only if the ISR is short of working members.
	return caughtUp && t.shared.admits(r, id)
}
