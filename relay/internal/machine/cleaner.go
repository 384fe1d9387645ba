package machine

import (
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// This file frees old segments of a relay partition. They can have two things that the relay still needs:
//
//   - The payloads of records that wait, or have not reached all their target topics.
//   - The last checkpoint of the relay's state, from which a new leader replays the log.
//
// Each Step of the state machine calls work and requestTrim. No segment is deleted here: the Effects ask the caller to do that.

// cleaner frees the oldest segments when at most half of their bytes are payloads. It works in four stages:
//
//  1. It moves their payloads to the end of the log.
//  2. It writes a checkpoint, unless the last one lies after these segments.
//  3. It waits until those writes are committed, and until no target is likely to need the originals again.
//  4. It asks the caller to advance the log start offset.
//
// It also writes checkpoints at other times, so that a new leader has little to replay.
type cleaner struct {
	log      Log
	limits   Limits
	state    *state.State
	journal  *journal
	payloads *payloads
	keepMS   func() int64 // Config.KeepMS
	// awaitsInspection reports whether a target may still turn out to have lost records, whose originals must then stay.
	awaitsInspection func(logStart, nowMS int64) bool

	phase                cleanerPhase
	newStartOffset       int64     // the planned log start offset
	pass                 *movePass // the current scan for payloads to move, or nil
	awaitedHighWatermark int64     // in awaitingCommit, the end of the writes that must be committed

	segments   []Segment // the sealed segments
	listedAtMS int64     // when listSegments last listed them

	hasFailed  bool // an attempt to free segments has failed, most recently at failedAtMS
	failedAtMS int64
}

type cleanerPhase uint8

const (
	idle           cleanerPhase = iota
	moving                      // stages 1 and 2: it writes the moves and the checkpoint
	awaitingCommit              // stage 3
	trimming                    // stage 4: the caller advances the log start offset
)

// work does a bounded amount of work: it empties old segments, or continues a checkpoint that is due.
func (c *cleaner) work(nowMS int64, e *Effects) error {
	if c.phase == idle {
		c.plan(nowMS, e)
	}
	if c.phase == moving {
		return c.emptyOldSegments(nowMS, e)
	}
	if c.hasCheckpointWork() {
		e.wakeAt(nowMS) // go on in another Step at once
		return c.journal.continueCheckpoint(nowMS)
	}
	return nil
}

// hasCheckpointWork reports whether a checkpoint is due, or partly written. Writing a checkpoint can take several Steps.
func (c *cleaner) hasCheckpointWork() bool {
	return c.journal.writing.active || c.journal.checkpointIsDue()
}

// emptyOldSegments moves some payloads, or writes a part of the checkpoint. When neither is left to do, it sets the phase
// awaitingCommit.
func (c *cleaner) emptyOldSegments(nowMS int64, e *Effects) error {
	if hasPayloads := c.state.Usage.Below(c.newStartOffset) > 0; hasPayloads {
		e.wakeAt(nowMS)
		return c.continuePass(nowMS)
	}
	wouldDeleteCheckpoint := c.journal.checkpointOffset < c.newStartOffset
	if c.hasCheckpointWork() || wouldDeleteCheckpoint {
		e.wakeAt(nowMS)
		return c.journal.continueCheckpoint(nowMS)
	}
	// The old segments are no longer needed. Save the remaining changes of the state, which include the read position: the offset
	// of the next record to relay. A new leader must not find that position below the new start offset.
	if err := c.journal.save(nowMS); err != nil {
		return err
	}
	c.phase = awaitingCommit
	c.pass = nil
	c.awaitedHighWatermark = c.journal.endOffset
	return nil
}

// requestTrim asks the caller to advance the log start offset, once the moves and the checkpoint are committed. It spares the
// originals of recent forwarded records, because their targets may not have synced them.
func (c *cleaner) requestTrim(offsets Offsets, nowMS int64, e *Effects) {
	heldFrom, heldUntilMS := c.state.Receipts.HeldFrom(nowMS, c.keepMS())
	if c.phase != awaitingCommit || offsets.Committed < c.awaitedHighWatermark {
		return
	}
	// Choose the highest start of a zone (roughly a segment) that spares the originals from heldFrom on.
	start := int64(0)
	for _, zone := range c.state.Usage.Zones()[1:] {
		if zone.Base > min(c.newStartOffset, heldFrom) {
			break
		}
		start = zone.Base
	}
	if start == 0 {
		e.wakeAt(heldUntilMS)
		return
	}
	if c.awaitsInspection(offsets.Start, nowMS) {
		return
	}
	c.phase = trimming
	c.newStartOffset = start
	e.Trim = start
}

// safeStart returns the offset from which the log is not about to be deleted.
func (c *cleaner) safeStart() (int64, error) {
	if c.phase == trimming {
		return c.newStartOffset, nil
	}
	offsets, err := c.log.Offsets()
	return offsets.Start, err
}

// reconsider drops the plan, because finished records are needed again.
func (c *cleaner) reconsider() {
	if c.phase != trimming {
		c.phase = idle
		c.pass = nil
	}
}

// trimmed ends the phase trimming. ok says whether the caller has advanced the log start offset.
func (c *cleaner) trimmed(ok bool, nowMS int64) {
	c.phase = idle
	if ok {
		c.state.Usage.Forget(c.newStartOffset)
	} else {
		c.backOff(nowMS)
	}
}
