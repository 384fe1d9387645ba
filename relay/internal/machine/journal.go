package machine

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// This file writes the relay's state to the partition's log, in steps and checkpoints (journal_checkpoint.go). A new leader replays
// the last checkpoint and the steps after it.

const (
	// saveDelayMS is the longest time for which changes stay only in memory. If a batch of forwarded records depends on them, they are
	// saved sooner.
	saveDelayMS = 200
	// maxKeptBytes limits the buffers that the journal keeps for reuse. It drops them after a record above this size.
	maxKeptBytes = 32 << 10
)

// journal appends the relay's control batches to the log.
//
// The "read position" (state.Position) is the next offset of that log that the leader will read. A step is one batch, so a new leader
// replays all of it or nothing. Callers must not save in the middle of a change, or a new leader could see half of it. For example,
// handling a record and queueing it for all its targets is one change.
type journal struct {
	log    Log
	state  *state.State
	limits Limits

	checkpointOffset     int64 // where a replay begins: the last complete checkpoint, or the start of a log without one
	endOffset            int64 // everything that the state depends on is below this offset
	bytesSinceCheckpoint int64 // the bytes of the log that the read position has passed since that checkpoint
	unsavedSinceMS       int64 // when the state first had unsaved changes; 0 if it has none

	// ownUnread has the journal's control batches, and the gaps, that the read position has not passed yet. The leader need not
	// read what it has written itself; see skipOwn.
	ownUnread      []span
	ownRecordCount int64 // the number of records in ownUnread, which Machine.Counts must not report as unread

	writing checkpointProgress // the checkpoint that is under way

	builder *record.Builder
	value   []byte // a reused buffer for the value of the last control record
}

// span is the range of offsets of one append, and its size.
type span struct {
	base, end int64
	bytes     int
}

// save appends the unsaved changes as a step.
func (j *journal) save(nowMS int64) error {
	j.unsavedSinceMS = 0
	step := control{kind: kindStep, operations: j.state.TakeOperations(), receipts: j.state.Receipts.TakeOperations()}
	offset, err := j.appendControl(step, nowMS)
	j.state.Receipts.SavedAt(offset)
	return err
}

// saveAtOnce saves a change of any size, so that a new leader replays all of it or nothing. It must include no new receipt.
func (j *journal) saveAtOnce(nowMS int64) error {
	const stepsInOne = 16
	if j.state.Unsaved() <= min(stepsInOne*j.limits.ChangeBytes, j.log.MaxBatchBytes()/2) {
		return j.save(nowMS)
	}
	// The change is too large for one step, so write a checkpoint, which takes effect only when it is complete. Drop the unsaved
	// operations, or they would be saved as a step first.
	j.state.Queues.ForgetNames()
	j.state.TakeOperations()
	j.state.Receipts.TakeOperations()
	j.writing.active = false // a checkpoint that is under way would lack the change
	return j.writeCheckpoint(nowMS)
}

// saveIfFull saves when the changes fill a step.
func (j *journal) saveIfFull(nowMS int64) error {
	if j.state.Unsaved() < j.limits.ChangeBytes {
		return nil
	}
	return j.save(nowMS)
}

func (j *journal) saveIfChanged(nowMS int64) error {
	if j.state.Unsaved() == 0 {
		return nil
	}
	return j.save(nowMS)
}

// saveAfterDelay saves changes that have waited for saveDelayMS. If they are younger, it asks for a wake-up at that time.
func (j *journal) saveAfterDelay(nowMS int64, e *Effects) error {
	if j.state.Unsaved() == 0 {
		return nil
	}
	if j.unsavedSinceMS == 0 {
		j.unsavedSinceMS = nowMS
	}
	clockWentBack := nowMS < j.unsavedSinceMS
	if nowMS-j.unsavedSinceMS >= saveDelayMS || clockWentBack {
		return j.save(nowMS)
	}
	e.wakeAt(j.unsavedSinceMS + saveDelayMS)
	return nil
}

// appendControl appends a step or a part of a checkpoint, and returns its offset.
func (j *journal) appendControl(c control, nowMS int64) (int64, error) {
	c.checkpoint = j.checkpointOffset
	value := c.appendTo(j.value[:0])
	if len(c.receipts) > 0 {
		j.addRecord(value, nowMS, record.Header{Key: receiptsKey, Value: c.receipts})
	} else {
		j.addRecord(value, nowMS)
	}
	batch, err := j.endBatch(newBuffer(j.builder.Size()))
	if err != nil {
		return 0, err
	}
	defer Recycle(batch)
	const records = 1
	return j.appendToLog(batch, records)
}

// addRecord adds a control record to the next batch. The builder copies value, so its buffer can be used again: the
// callers encode into j.value[:0], and addRecord stores the result, which may have grown, back in j.value.
func (j *journal) addRecord(value []byte, nowMS int64, headers ...record.Header) {
	j.value = value
	if j.builder == nil {
		j.builder = record.NewBuilder().SetControl()
	}
	j.builder.Append(nowMS, controlKey, value, headers...)
}

// endBatch appends the batch of the added records to dst.
func (j *journal) endBatch(dst []byte) ([]byte, error) {
	dst, err := j.builder.AppendTo(dst)
	j.builder.Reset()
	if len(j.value) > maxKeptBytes { // an idle partition keeps no large buffers
		j.builder = nil
		j.value = nil
	}
	return dst, err
}

// appendToLog appends batches, and returns their first offset. records is the number of records in them.
func (j *journal) appendToLog(batches []byte, records int64) (int64, error) {
	base, err := j.log.Append(batches, records)
	if err != nil {
		return 0, fmt.Errorf("append the relay's state: %w", err)
	}
	j.endOffset = base + records
	j.ownUnread = append(j.ownUnread, span{base: base, end: j.endOffset, bytes: len(batches)})
	j.ownRecordCount += records
	return base, nil
}

// skipOwn advances the read position past the control batches that this leader has written.
func (j *journal) skipOwn() {
	for len(j.ownUnread) > 0 && j.ownUnread[0].base <= j.state.Position {
		s := j.ownUnread[0]
		if s.end > j.state.Position { // otherwise the position has passed these batches already
			j.state.Position = s.end
			j.bytesSinceCheckpoint += int64(s.bytes)
		}
		j.ownUnread = j.ownUnread[1:]
		j.ownRecordCount -= s.end - s.base
	}
}
