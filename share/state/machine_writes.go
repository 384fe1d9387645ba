package state

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
)

// A write of a share-partition's state machine is one of these:
//
//   - an update, a snapshot of the existing state, or a snapshot and then an update;
//   - a replacement, which is the snapshot of a new state;
//   - a tombstone, which deletes the state;
//   - one part of a snapshot. The parts are written between the writes of requests.

func (m *machine) startWrite(w *write, now time.Time, fx *effects) {
	w.key = m.key
	w.timeMS = now.UnixMilli()
	m.pending = w
	fx.Write(w)
}

// Written applies a write that is durable, responds to its request, and begins the next one.
func (m *machine) Written(now time.Time, _ coordinator.Write, logOffset int64, err error, fx *effects) {
	w := m.pending
	if w == nil { // Resign has dropped the write
		return
	}
	m.pending = nil
	if err == nil {
		m.commit(w, logOffset, fx)
	} else {
		m.handleFailedWrite(now, w, fx)
	}
	switch {
	case w.request == nil: // the state machine has begun this write itself, so nobody waits for a response
	case err != nil:
		fail(fx, w.request, appendError(err))
	default:
		m.respond(w.request, fx)
	}
	m.beginNextWrite(now, w, fx)
	m.markDeadIfEmpty()
}

// beginNextWrite lets the parts of a snapshot and the waiting requests take turns. After a part, the requests come first, and otherwise
// the next part does. writePart does nothing unless a part is due and no write is in flight.
func (m *machine) beginNextWrite(now time.Time, previous *write, fx *effects) {
	if previous.part == noPart {
		m.writePart(now, fx)
	}
	for len(m.waiting) > 0 && m.pending == nil {
		r := m.waiting[0]
		m.waiting = slices.Delete(m.waiting, 0, 1)
		m.begin(now, r, fx)
	}
	m.writePart(now, fx) // in case no request has begun a write
}

// commit applies a write that is durable. logOffset is where its records begin in the coordinator's log.
func (m *machine) commit(w *write, logOffset int64, fx *effects) {
	// This write has made up for any earlier one that has failed.
	m.logMayDiffer = false
	m.writeToRepeat = nil
	switch {
	case w.part != noPart:
		m.commitPart(w, logOffset, fx)
		return
	case w.tombstone:
		m.exists = false
		m.stored = stored{}
		m.unfinishedSnapshot = nil
	case w.replacement != nil:
		m.exists = true
		m.stored = *w.replacement
		m.commitSnapshot(logOffset)
	case w.snapshot != nil: // a snapshot of the existing state
		m.snapshotEpoch++
		m.writtenMS = w.timeMS
		m.commitSnapshot(logOffset)
	}
	if w.hasUpdate {
		m.applyLoggedUpdate(w.update)
		if m.largeSnapshotIsDue() {
			m.planParts(afterManyUpdates)
		}
	}
}

// commitSnapshot notes that the record at logOffset has the whole state.
func (m *machine) commitSnapshot(logOffset int64) {
	m.snapshotOffset = logOffset
	m.resetSnapshotSchedule()
	m.unfinishedSnapshot = nil // no further parts are needed
}

// applyLoggedUpdate applies an update that is in the log, and counts it towards the next snapshot.
func (m *machine) applyLoggedUpdate(u Update) {
	m.applyAndPack(u)
	m.sinceSnapshot.updates++
	m.sinceSnapshot.batches += max(1, len(u.Batches))
}

// applyAndPack applies the batches and offsets of an update, a snapshot or a part to the state in memory.
func (m *machine) applyAndPack(u Update) {
	m.stored.apply(u)
	m.batches.fit(m.limits.packAbove)
}
