package share

import (
	"context"
	"errors"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/share/state"
)

// A log marks the offsets that it has lost with a gap (record.Gap). A fetch skips that like any other batch without records. But the
// stored state may still name jobs that the log has lost. Such a job would keep the start offset back until its retry is due, or get a
// dead letter without content. So a load archives them.

var errGapNotCommitted = errors.New("the in-sync replicas do not have the gap of the lost records yet")

// archiveLostJobs sets l.gaps. If the state has unfinished offsets in a gap, it archives that gap, and reads the state again.
func (s *source) archiveLostJobs(ctx context.Context, l loaded) (loaded, error) {
	log, err := s.leadership.Log()
	if err != nil {
		return l, err
	}
	l.gaps, _ = log.Gaps(l.stored.StartOffset) // an error of the disk is left to the fetch that meets it
	u := state.Update{StateEpoch: l.stored.StateEpoch, LeaderEpoch: l.leaderEpoch, StartOffset: l.stored.StartOffset}
	for _, g := range l.gaps {
		if !hasUnfinishedIn(l.stored, g) {
			continue
		}
		if g.To > log.HighWatermark() { // another leader could still give these offsets to records
			return l, errGapNotCommitted
		}
		u.Batches = append(u.Batches, state.Batch{First: max(g.From, u.StartOffset), Last: g.To - 1, State: state.Archived})
	}
	if len(u.Batches) == 0 {
		return l, nil
	}
	if _, err := s.leadership.Log(); err != nil { // the high watermark may have been that of a follower
		return l, err
	}
	if err := s.write(ctx, u); err != nil {
		return l, err
	}
	l.stored, err = s.readState(ctx, l.leaderEpoch)
	return l, err
}

// hasUnfinishedIn reports whether a gap has an offset that is unfinished, and below the state's last one.
func hasUnfinishedIn(stored state.State, g record.OffsetGap) bool {
	next := stored.StartOffset
	for b := range stored.All() {
		unfinishedTo := b.Last + 1
		if b.State.Final() {
			unfinishedTo = b.First // only the offsets between two batches
		}
		if max(next, g.From) < min(unfinishedTo, g.To) {
			return true
		}
		next = b.Last + 1
	}
	return false
}
