package state

import "time"

// This file writes the snapshot of a large state in parts. The first part is a snapshot record without batches. The other parts
// are update records that repeat the present batches, in the order of their offsets. Parts alternate with the ordinary updates.
// Once the last part is durable, the records from the first part on have the whole state: each batch is in a part, or in an update
// since the first part.

// partTag is a tagged field that Gracchus adds to a record. Its value is one byte of the type part.
const partTag = 10_003

// part says which part of a snapshot a record is. The numbers are stored.
type part int8

const (
	noPart     part = 0
	firstPart  part = 1
	middlePart part = 2
	lastPart   part = 3
)

// partRetryDelay is the wait after a part has failed.
const partRetryDelay = time.Second

// snapshotReason says why a snapshot in parts is written.
type snapshotReason int8

const (
	afterManyUpdates snapshotReason = iota // the state has had many updates since its last snapshot
	forRewrite                             // the coordinator wants to delete the start of its log, where the state's last snapshot is
)

// finishedSnapshot describes a snapshot whose last part is durable.
type finishedSnapshot struct {
	reason     snapshotReason
	batchCount int32 // the size of the state
}

// snapshotProgress is how far a snapshot in parts has come.
type snapshotProgress struct {
	hasBegun        bool      // the first part is durable
	firstPartOffset int64     // in the coordinator's log
	next, end       int64     // the share-partition's offsets from next to below end still have to be written
	retryAt         time.Time // the earliest time of the next part, after a failure
	reason          snapshotReason
	// loadsBatchesFromParts is used only while the log is read at a load (loader.go). It means that the records before the first part
	// have been deleted, so the state's batches must be taken from the parts.
	loadsBatchesFromParts bool
}

// planParts plans a snapshot of a large state, unless one is under way.
func (m *machine) planParts(reason snapshotReason) {
	if m.unfinishedSnapshot == nil {
		m.unfinishedSnapshot = &snapshotProgress{reason: reason}
	}
}

// writePart begins to write the next part, if one is due.
func (m *machine) writePart(now time.Time, fx *effects) {
	p := m.unfinishedSnapshot
	if p == nil || m.pending != nil || now.Before(p.retryAt) {
		return
	}
	if !p.hasBegun {
		h := m.nextHeader(now)
		h.part = firstPart
		snapshot := appendSnapshot(nil, h, &batchList{}, noCompleteCount) // it has no batches, and no count of finished records
		m.startWrite(&write{part: firstPart, snapshot: snapshot}, now, fx)
		return
	}
	// This is the last part, unless the loop finds more batches than fit into it.
	w := &write{part: lastPart, hasUpdate: true, snapshotEpoch: m.snapshotEpoch}
	w.update = Update{LeaderEpoch: m.leaderEpoch, StartOffset: m.startOffset, Batches: make([]Batch, 0, m.limits.batchesPerPart)}
	for b := range m.batches.from(p.next) {
		if b.First >= p.end {
			break
		}
		if len(w.update.Batches) == m.limits.batchesPerPart {
			w.part = middlePart
			break
		}
		w.update.Batches = append(w.update.Batches, b)
	}
	m.startWrite(w, now, fx)
}

// commitPart is called when a part is durable. logOffset is its offset in the coordinator's log.
func (m *machine) commitPart(w *write, logOffset int64, fx *effects) {
	p := m.unfinishedSnapshot
	switch w.part {
	case firstPart:
		*p = snapshotProgress{hasBegun: true, firstPartOffset: logOffset, end: m.batches.end(), reason: p.reason}
		m.snapshotEpoch++
		m.writtenMS = w.timeMS
		m.resetSnapshotSchedule()
	case middlePart:
		p.next = w.update.Batches[len(w.update.Batches)-1].Last + 1
	case lastPart:
		m.snapshotOffset = p.firstPartOffset // this state no longer needs the records before that offset
		m.unfinishedSnapshot = nil
		// Tell the coordinator, which then deletes the records of its log that no state needs (trimLogAfterSnapshot).
		fx.Do(action{kind: trimLog, snapshot: finishedSnapshot{reason: p.reason, batchCount: int32(m.batches.count)}})
	}
}
