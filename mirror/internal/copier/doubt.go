package copier

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// Compaction at the source leaves gaps in the offsets. A gap is "doubtful" if the source's cleaner has had enough time to
// remove a tombstone or a transaction marker there, so that the copy may keep a record that should be deleted or aborted.
//
// Such a gap gives the partition a "doubt", which goes through these phases:
//
//  1. The appends wait until the topic's settings mark the partition as unverified, so that no later leader trusts the copy.
//  2. The copying goes on. The lag keeps the topic from being promoted.
//  3. The copy has caught up, and the verifier compares both logs. Reports show the state Starting, which blocks a promotion.
//  4. If the copy is right, the doubt ends, and the mark is removed. If it is stale, the copying stops, and the mark stays.

// unverifiedMark is the mark of phase 1: the partition's value in the topic setting mirrorconfig.TopicStopped. Unverified and stale
// partitions share the setting and the value. A new leader cannot tell them apart, so it goes on copying, and verifies again.
const unverifiedMark = string(mirrorstatus.Stale)

var (
	// errStale is the error of a partition that is proven stale. Reports show the state Stale for it.
	errStale = source.Stop(mirrorstatus.Stale, "the source has removed tombstones or markers before they were copied, "+
		"so this cluster may have "+
		"deleted or aborted records; delete the topic here to copy it again, and first raise delete.retention.ms at the source "+
		"above the time that a copy takes")
	// errMarkNotStored holds up an append until the topic's settings have the partition's unverifiedMark. The append is tried
	// again after a pause, and reports show the state Starting meanwhile.
	errMarkNotStored = source.Stop(mirrorstatus.Starting, "the leader stores that it has to verify this compacted partition")
)

// doubt is what a partition knows about its doubtful gaps. It is safe for concurrent use.
type doubt struct {
	provenStale atomic.Bool // set by the verifier

	mu              sync.Mutex
	gaps            *doubtfulGaps // nil without a doubt
	blocksPromotion bool          // the copy may have caught up, so no lag prevents a promotion any more
	ended           bool          // the last doubt is cleared, but its mark may still be in the topic's settings
	err             error         // of the last attempt to verify
}

// inherit begins a doubt when a new leader finds unverifiedMark in the settings. The leader knows nothing of the earlier gaps, and
// so assumes the worst: they may have come from another leader at the source, and may start anywhere (mayLackStarts).
// inherit takes no lock, and must be called before other goroutines know the partition.
func (d *doubt) inherit(now time.Time) {
	d.gaps = &doubtfulGaps{lastReceivedAt: now, sourceEpoch: unknownEpoch, mayLackStarts: true}
	d.blocksPromotion = true
}

// add records a gap, and reports whether the caller may append past it. That requires the unverifiedMark of this doubt in the
// topic's settings, which another goroutine writes (see Copier.Urgent). Until then the caller repeats the call. It is harmless
// to record a gap twice.
func (d *doubt) add(g gap, isMarkStored bool, now time.Time) (mayAppend bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	// The mark of a doubt that has ended is about to be removed, so it cannot protect this gap. Wait until that mark is gone.
	markIsOfEarlierDoubt := d.ended && isMarkStored
	if markIsOfEarlierDoubt {
		return false
	}
	if d.gaps == nil {
		d.gaps = &doubtfulGaps{sourceEpoch: g.sourceEpoch}
		d.blocksPromotion = false
		d.ended = false
		d.err = nil
	}
	d.gaps.add(g, now)
	return isMarkStored
}

// blockPromotion must be called before an append that reaches the source's high watermark, and so ends the lag.
func (d *doubt) blockPromotion() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.blocksPromotion = true
}

// unverifiedGaps returns the gaps that wait for the verifier.
func (d *doubt) unverifiedGaps() (_ doubtfulGaps, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.gaps == nil || d.provenStale.Load() {
		return doubtfulGaps{}, false
	}
	return *d.gaps, true
}

// conclude records the result of an attempt to verify some gaps, and reports whether the doubt has ended. It ends only if the
// verification has succeeded and no gap was added meanwhile.
func (d *doubt) conclude(verified doubtfulGaps, err error) (ended bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err = err
	if err == nil && d.gaps.count == verified.count {
		d.gaps = nil
		d.ended = true
	}
	return d.ended
}

// describe overrides the state and the reason in s while the partition has a doubt.
func (d *doubt) describe(s *mirrorstatus.Partition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.gaps == nil:
	case d.provenStale.Load():
		s.State = mirrorstatus.Stale
		s.Reason = errStale.Error()
	case s.State == mirrorstatus.Diverged: // the usual repair of a diverged copy, a truncation, would not end the doubt
		s.State = mirrorstatus.Stale
		s.Reason = "the copy may lack tombstones or markers, and has diverged before it was verified; " +
			"keep it with gracchus mirror failover --topics, or delete the topic here to copy it again"
	case s.State != mirrorstatus.Following: // keep the state that says why the partition is not being copied
	case d.err != nil:
		s.State = mirrorstatus.Retrying
		s.Reason = "cannot verify that the copy has all tombstones and markers: " + d.err.Error()
	case d.blocksPromotion:
		s.State = mirrorstatus.Starting
		s.Reason = "the leader verifies that the copy has all tombstones and markers"
	}
}

// adjustMark returns the partition's value for the setting mirrorconfig.TopicStopped, given the value that it would have otherwise.
func (d *doubt) adjustMark(mark string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.gaps != nil:
		return unverifiedMark
	case d.ended && mark == unverifiedMark:
		return ""
	}
	return mark
}
