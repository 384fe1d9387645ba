package machine

import (
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// A new leader replays the last complete checkpoint and the steps after its beginning.
//
// A checkpoint is written in parts, and steps may come between them. The parts have, in this order:
//
//  1. the head, which is all of the state but the following;
//  2. the ids by which duplicate records are recognised (state.Window);
//  3. the pending records.

// checkpointProgress says how far a checkpoint is written.
type checkpointProgress struct {
	active bool
	begin  int64 // the offset of its first part
	// The ids are numbered in the order of their arrival. Those from nextIDNumber up to endIDNumber are left to write. Ids that arrive
	// later are saved in steps.
	nextIDNumber, endIDNumber int64
	nextRecord                state.Slot
}

// checkpointIsDue reports whether a new leader would read much less with a new checkpoint: the log has grown by a fixed minimum,
// and by four times the size of a checkpoint.
func (j *journal) checkpointIsDue() bool {
	return j.bytesSinceCheckpoint >= max(j.limits.Checkpoint, 4*j.state.CheckpointBytes())
}

func (j *journal) writeCheckpoint(nowMS int64) error {
	for {
		if err := j.continueCheckpoint(nowMS); err != nil {
			return err
		}
		if !j.writing.active {
			return nil
		}
	}
}

// continueCheckpoint writes the next part of a checkpoint. It first begins one, unless one is under way.
func (j *journal) continueCheckpoint(nowMS int64) error {
	w := &j.writing
	var err error
	if w.active {
		err = j.saveIfChanged(nowMS)
	} else {
		err = j.beginCheckpoint(nowMS)
	}
	if err != nil {
		return err
	}
	if w.nextIDNumber < w.endIDNumber {
		return j.checkpointNextIDs(nowMS)
	}
	return j.checkpointNextRecords(nowMS)
}

// beginCheckpoint saves the changes, and writes the head of a checkpoint.
func (j *journal) beginCheckpoint(nowMS int64) error {
	j.state.Queues.ForgetNames() // drops unused names of topics, so that the checkpoint does not store them
	// The head includes the changes so far. If their step came after it, a replay would apply them twice.
	if err := j.saveIfChanged(nowMS); err != nil {
		return err
	}
	w := &j.writing
	w.active = true
	w.nextRecord = 0
	w.nextIDNumber = 0 // Window.Checkpoint skips the ids that have expired
	w.endIDNumber = j.state.Window.End()
	kind := kindCheckpointBegin
	for part := range j.state.CheckpointHead(j.limits.ChangeBytes) {
		offset, err := j.appendControl(control{kind: kind, operations: part}, nowMS)
		if err != nil {
			return err
		}
		if kind == kindCheckpointBegin {
			w.begin = offset
			kind = kindCheckpointPart
		}
	}
	for part := range j.state.Receipts.Checkpoint(j.limits.ChangeBytes) {
		if _, err := j.appendControl(control{kind: kindCheckpointPart, receipts: part}, nowMS); err != nil {
			return err
		}
	}
	return nil
}

func (j *journal) checkpointNextIDs(nowMS int64) error {
	w := &j.writing
	part, next := j.state.Window.Checkpoint(w.nextIDNumber, w.endIDNumber, j.limits.ChangeBytes)
	w.nextIDNumber = next
	_, err := j.appendControl(control{kind: kindCheckpointPart, operations: part}, nowMS)
	return err
}

// checkpointNextRecords writes some pending records. After the last ones, it completes the checkpoint.
func (j *journal) checkpointNextRecords(nowMS int64) error {
	w := &j.writing
	part, next, done := j.state.CheckpointRecords(nil, w.nextRecord, j.limits.ChangeBytes)
	w.nextRecord = next
	if len(part) > 0 {
		if _, err := j.appendControl(control{kind: kindCheckpointPart, operations: part}, nowMS); err != nil {
			return err
		}
	}
	if !done {
		return nil
	}
	w.active = false
	j.checkpointOffset = w.begin
	j.bytesSinceCheckpoint = 0
	// Write a step, even without changes. It stores the new j.checkpointOffset, which marks this checkpoint as complete.
	return j.save(nowMS)
}
