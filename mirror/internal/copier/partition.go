package copier

import (
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/replica"
)

// Partition copies one partition of the source into the log here. It lasts for one leadership here. It continues from the end
// of its log, so it stores no position.
type Partition struct {
	name       protocol.TopicPartition
	id         protocol.TopicID
	leadership replica.Leadership
	copier     *Copier

	progress    progress
	doubt       doubt
	closed      atomic.Bool
	newestEpoch atomic.Int32 // the source's leader epoch in the Copier's latest metadata
	replaced    atomic.Bool  // in that metadata, the source has a new topic of this name

	// The remaining fields have one owner at a time: the Copier while the partition waits, and otherwise its fetcher.
	position
	retryState
	scheduling
	window followerWindow
}

// position is how far a partition has got in the source's log. The first fetch from a leader requests the last batch here again,
// to check that both logs match.
type position struct {
	fetchOffset          int64        // of the next fetch
	expectedHeader       record.Batch // the header of that last batch while the check is pending; otherwise nil
	logEndBeforeResponse int64        // the log end offset here before the present response was appended
	upToDateAt           time.Time    // the tombstones and markers that were written before this time are copied, or not needed

	// lostTailErr is set while the partition checks that the source has a gap in place of the records here from lostTailFrom on.
	// It is the error for the case that the source has other records.
	lostTailErr  error
	lostTailFrom int64

	sourceEpoch          int32 // the epoch of the source's leader from which the partition fetches
	sourceStart          int64 // the source's log start offset in the last response; 0 until the logs are known to match
	sourceStartWhenEmpty int64 // the source's log start offset when this broker began to fill an empty log
	sourceEnd            int64 // the source's high watermark
}

// retryState is what a partition remembers of its errors.
type retryState struct {
	retryPause   time.Duration // after the last error
	dueAt        time.Time     // when the pause ends
	divergedErr  error         // not nil if the logs differ; cleared when a batch proves that they are equal
	appendFailed bool          // the last records could not be appended, so the next attempts fetch little
}

// scheduling keeps the partitions of one source broker from delaying each other.
type scheduling struct {
	slowUntil         int64         // a separate, slow fetcher has the partition until it has passed this offset; otherwise 0
	servedTick        int64         // when it last got records, on a clock that ticks whenever a partition of its fetcher does
	lastSetAsidePause time.Duration // its last pause because the source sent nothing for it; 0 once it has got records
}

// Close ends the copy. An append may still be under way.
func (p *Partition) Close() { p.closed.Store(true) }

// Report returns the state and the lag.
func (p *Partition) Report() mirrorstatus.Partition {
	s := p.progress.report(time.Now())
	p.doubt.describe(&s)
	s.Stalled = s.Stalled && !p.closed.Load() && !s.State.NeedsOperator() // a copy that has ended or stopped is not merely stalled
	return s
}

// FirstSourceEnd returns the source's high watermark when this leader first found that the source continues the log here.
func (p *Partition) FirstSourceEnd() (offset int64, isKnown bool) {
	p.progress.mu.Lock()
	defer p.progress.mu.Unlock()
	return p.progress.firstEnd, p.progress.firstEnd >= 0
}

// awaitsComparison reports whether the next fetch has yet to show that the source continues the log here.
func (p *Partition) awaitsComparison() bool { return p.expectedHeader != nil || p.lostTailErr != nil }

// StopMark returns the value that the topic setting mirrorconfig.TopicStopped should have for the partition. stored is its present
// value. A mark other than "" tells later leaders not to trust the copy.
func (p *Partition) StopMark(stored string) string {
	mark := stored
	var anyTime time.Time // the State does not depend on the time
	switch state := p.progress.report(anyTime).State; state {
	case mirrorstatus.Diverged:
		mark = string(state)
	case mirrorstatus.Following:
		mark = ""
	}
	return p.doubt.adjustMark(mark) // an open doubt sets "stale", and an ended doubt clears it
}

// maxCopyableEpoch returns the highest leader epoch that a copied batch may have now. The leader epoch here stays far above the
// source's, so that a batch's epoch shows which cluster wrote it.
func (p *Partition) maxCopyableEpoch() int32 {
	_, epoch := p.leadership.Partition().Leader()
	return mirrorconfig.LastCopiedEpoch(epoch)
}

// errEpochNotRaised makes a partition wait in the state Starting.
var errEpochNotRaised = source.Stop(mirrorstatus.Starting, "the controller has not raised the leader epoch above the source's yet")

// sourceLeader returns the leader from which the partition may copy.
func (p *Partition) sourceLeader(m *source.Metadata) (source.Leader, error) {
	leader, err := m.Leader(p.name, p.id)
	if err == nil && max(leader.Epoch, 0) > p.maxCopyableEpoch() { // the source's batches would have too high an epoch
		err = errEpochNotRaised
	}
	return leader, err
}

func (p *Partition) isSlow() bool { return p.slowUntil > 0 }

// isBehind reports whether the source has records for the next fetch, as far as it has said.
func (p *Partition) isBehind() bool { return p.fetchOffset < p.sourceEnd }

// isUnserved reports whether the partition is behind, and has got no records since the given tick.
func (p *Partition) isUnserved(tick int64) bool { return p.isBehind() && p.servedTick <= tick }

// followerWindow limits how far the leader here runs ahead of its followers. Otherwise a first copy would push them out of the ISR.
// The appends are counted in windows of at least windowBytes, and the leader runs at most two windows ahead.
type followerWindow struct {
	startOffset int64
	bytes       int // appended since startOffset
}

const windowBytes = responseBytes / 2

// awaitsFollowers reports whether the next fetch must wait, because the current window is full and the followers still lack
// records of the previous one. If the window is full and they have caught up, it begins a new window.
func (p *Partition) awaitsFollowers() bool {
	log, err := p.leadership.Log()
	if err != nil || p.window.bytes < windowBytes {
		return false
	}
	if log.HighWatermark() < p.window.startOffset {
		return true
	}
	p.window = followerWindow{startOffset: log.EndOffset()}
	return false
}
