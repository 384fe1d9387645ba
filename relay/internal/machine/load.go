package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// Each step batch and each part of a checkpoint names the offset of the last complete checkpoint. Offsets are "skipped" if an operator
// has given up their damaged batches (skipped.go). The replay ends at the first skipped batch.

// loaded is the state that a new leader finds in its log.
type loaded struct {
	state                *state.State
	checkpoint           int64 // the offset of the last complete checkpoint, or the start of a log without one
	end                  int64 // the log end offset
	bytesSinceCheckpoint int64
	segments             []Segment // all but the active one
	gaps                 []span    // the gaps in the replayed part of the log
	lastStep, lastStepMS int64     // the offset after the last batch of the state that was replayed, and its time
	stateEnd             int64     // the replay ignores the batches from this offset on
	mayLackSteps         bool      // an operator has skipped batches that the replay might have needed

	// These say what is missing because somebody has deleted the beginning of the log.
	checkpointDeleted bool // the state is gone, and begins empty
	lostCount         int  // the number of pending and queued records whose payloads are gone
}

// load replays the last complete checkpoint of the state, and the changes after it. It reads beyond
// the high watermark to the end of the log, because a new leader's whole log will be committed.
func load(ctx context.Context, log Log, skipped skippedRanges, nowMS int64) (*loaded, error) {
	offsets, err := log.Offsets()
	if err != nil {
		return nil, err
	}
	for stateEnd := offsets.End; ; {
		l, err := loadUpTo(ctx, log, offsets, stateEnd)
		if first, isSkipped := errors.AsType[SkippedError](err); isSkipped { // it may be a part of the checkpoint, so search again
			stateEnd = first.From
			continue
		}
		if err != nil {
			return nil, err
		}
		return l, l.finish(ctx, log, offsets.Start, skipped, nowMS)
	}
}

// loadUpTo replays the state as it was at the offset stateEnd. It fails with a SkippedError if it needs skipped offsets.
func loadUpTo(ctx context.Context, log Log, offsets Offsets, stateEnd int64) (*loaded, error) {
	scan := scanner{log: log}
	checkpoint, found, err := scan.lastCheckpoint(ctx, Offsets{Start: offsets.Start, End: stateEnd})
	if err != nil {
		return nil, err
	}
	l := &loaded{state: state.New(offsets.Start), checkpoint: offsets.Start, end: offsets.End, stateEnd: stateEnd}
	l.mayLackSteps = stateEnd < offsets.End || !found && scan.hasSkipped
	switch {
	case !found: // the log has no state yet, or all of it is lost
		l.gaps = scan.gaps
		l.checkpointDeleted = l.mayLackSteps && offsets.Start > 0
	case checkpoint < offsets.Start:
		l.checkpointDeleted = true
		l.checkpoint = checkpoint
	default:
		l.checkpoint = checkpoint
		scan.gaps = nil
		if err := l.replay(ctx, &scan); err != nil {
			return nil, err
		}
		l.gaps = scan.gaps
	}
	return l, nil
}

// finish completes the state after the replay. start is the log start offset.
func (l *loaded) finish(ctx context.Context, log Log, start int64, skipped skippedRanges, nowMS int64) error {
	slices.SortFunc(l.gaps, func(a, b span) int { return cmp.Compare(a.base, b.base) })
	l.segments = log.Sealed()
	l.startZones(nowMS)
	// Build the indexes that the replay has left out. The Window has the ids for deduplication.
	l.state.Index()
	if err := l.state.Window.Index(); err != nil {
		return err
	}
	if mayLackPayloads := start > 0 || len(skipped) > 0; mayLackPayloads && !l.checkpointDeleted {
		l.dropDeleted(func(location int64) bool { return location < start || skipped.has(location) })
	}
	return l.doubtLostSteps(ctx, &scanner{log: log})
}

// endOfLostSteps returns the offset up to which steps may be lost. It is at most l.lastStep if none is.
func (l *loaded) endOfLostSteps() int64 {
	switch {
	case l.mayLackSteps:
		return l.end
	case len(l.gaps) > 0:
		return l.gaps[len(l.gaps)-1].end
	}
	return 0
}

// doubtLostSteps begins a doubt if steps after the last one are lost, and may have forwarded records. The doubt notes the earliest time
// at which they can have done so.
func (l *loaded) doubtLostSteps(ctx context.Context, scan *scanner) error {
	if l.endOfLostSteps() <= l.lastStep {
		return nil
	}
	s := l.state
	doubt := state.Doubt{GapEnd: l.endOfLostSteps(), SinceMS: s.Receipts.Doubt.SinceMS}
	if s.Receipts.Doubt.Exists() { // the search after an earlier gap was not complete
		s.Receipts.SetDoubt(doubt)
		return nil
	}
	// The partition may have been idle for long, so find the earliest time at which it had work.
	earliestMS := int64(math.MaxInt64)
	if _, next, ok := s.Records.Next(); ok {
		earliestMS = next.Due
	}
	if undecided, _ := s.Records.Undecided(); undecided > 0 || s.Queues.RecordCount() > 0 {
		earliestMS = l.lastStepMS
	}
	err := scan.each(ctx, s.Position, doubt.GapEnd, func(b record.Batch) error {
		switch {
		case b.Magic() != 2:
			earliestMS = l.lastStepMS
		case b.Count() == 0 || b.IsControl():
			return nil
		default:
			earliestMS = min(earliestMS, b.MaxTimestamp())
		}
		return errEnough
	})
	if err != nil && !errors.Is(err, errEnough) {
		return err
	}
	if earliestMS < math.MaxInt64 {
		doubt.SinceMS = max(earliestMS, l.lastStepMS)
		s.Receipts.SetDoubt(doubt)
	}
	return nil
}

// startZones makes the state count the payloads of each sealed segment separately, in a "zone". The cleaner must move these
// payloads before it deletes the segment. So the count tells it whether the deletion is worth the work.
func (l *loaded) startZones(nowMS int64) {
	// The cleaner waits for settleMS after a segment is sealed. Date the segments back, so that a new leader does not wait again.
	// Otherwise a partition whose leader changes often would never free a segment.
	sealedAtMS := nowMS - settleMS
	for _, s := range l.segments {
		l.state.Usage.StartZone(s.End, sealedAtMS)
	}
}

// replay applies the checkpoint at l.checkpoint to the state, and all steps after it.
func (l *loaded) replay(ctx context.Context, scan *scanner) error {
	// l.checkpoint is the last complete checkpoint. The parts of any later, incomplete one are skipped. Nothing is lost by that,
	// because the steps contain all changes.
	isInChosenCheckpoint := false
	return scan.each(ctx, l.checkpoint, l.end, func(b record.Batch) error {
		l.bytesSinceCheckpoint += int64(len(b))
		if b.BaseOffset() >= l.stateEnd { // the scan goes on to find the gaps
			return nil
		}
		if err := checkNotSkipped(b); err != nil {
			return err
		}
		c, ok, err := parseControl(b)
		if err != nil {
			return err
		}
		if !ok { // the batch is neither a step nor a part of a checkpoint
			return nil
		}
		if c.kind == kindCheckpointBegin {
			isInChosenCheckpoint = b.BaseOffset() == l.checkpoint
		}
		if c.kind != kindStep && !isInChosenCheckpoint {
			return nil
		}
		if err := l.state.Replay(c.operations); err != nil {
			return fmt.Errorf("offset %d: %w", b.BaseOffset(), err)
		}
		if err := l.state.Receipts.Replay(c.receipts, b.BaseOffset(), b.MaxTimestamp()); err != nil {
			return fmt.Errorf("offset %d: %w", b.BaseOffset(), err)
		}
		l.lastStep = b.NextOffset()
		l.lastStepMS = b.MaxTimestamp()
		return nil
	})
}

// dropDeleted removes the pending and queued records whose payloads are gone. That happens only after a skip of damage, or
// after DeleteRecords at a broker that does not know relay topics.
func (l *loaded) dropDeleted(isGone func(location int64) bool) {
	s := l.state
	for slot, r := range s.Records.From(0) {
		if isGone(r.Location) {
			s.Records.Remove(slot)
			l.lostCount++
		}
	}
	deleted := func(rec state.Queued) bool { return isGone(rec.Location) }
	for _, q := range slices.Collect(s.Queues.All()) {
		if !slices.ContainsFunc(q.Records, deleted) {
			continue
		}
		kept := slices.DeleteFunc(slices.Clone(q.Records), deleted)
		l.lostCount += len(q.Records) - len(kept)
		// A queue can only be shortened at its front. So empty it, and push the kept records again.
		s.Queues.Pop(q, len(q.Records))
		for _, rec := range kept {
			s.Queues.Push(q.Target, rec)
		}
	}
	if l.lostCount > 0 {
		s.Queues.ForgetNames() // if no record is left, this clears the table of the target topics' names
		// The state has collected these removals as operations for the next step, but they might not fit into one step. Discard
		// the operations. The caller of load writes a checkpoint instead.
		s.TakeOperations()
	}
}
