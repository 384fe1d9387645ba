package state

import "time"

// This file decides when the state machine of a share-partition writes a snapshot of its state to the coordinator's log.
//
// A regular snapshot is due after many updates. A rewrite comes earlier.

// snapshotIsDue reports whether a state that is not large should write a snapshot with its next update. A state with more batches
// waits for more updates, so that the work for each update does not depend on the size of the state.
func (m *machine) snapshotIsDue() bool {
	if m.snapshotRequested {
		return true
	}
	n := m.batches.count
	// A snapshot writes n batches. That is worthwhile after n updates, or after updates with 4n batches in total.
	isWorthwhile := m.sinceSnapshot.updates >= n || m.sinceSnapshot.batches >= 4*n
	return isWorthwhile && m.sinceSnapshot.updates >= m.limits.updatesPerSnapshot
}

// largeSnapshotIsDue reports whether the state is large and needs a new snapshot. That is so when the updates since the last one have
// as many batches as the state itself, plus a margin. The setting updatesPerSnapshot serves as the margin, because each update counts
// as at least one batch.
func (m *machine) largeSnapshotIsDue() bool {
	return m.sinceSnapshot.batches >= m.batches.count+m.limits.updatesPerSnapshot && m.isLarge()
}

// rewrite writes a snapshot ahead of time, now or with a later write, so that the state no longer needs its older records.
func (m *machine) rewrite(now time.Time, fx *effects) {
	switch {
	case m.writeToRepeat != nil: // a deletion or replacement of the whole state has failed, and its repetition serves as the rewrite
		m.repeatFailedWrite(now, fx)
	case m.logMayDiffer:
		// A failed write may be in the log, and only a snapshot in one record overrides it. The state fits: the flag is set only for
		// a state that fits into one record, and any change of the state clears it.
		m.rewriteInOneRecord(now, fx)
	case m.isLarge():
		m.planParts(forRewrite)
		m.writePart(now, fx)
	default:
		m.rewriteInOneRecord(now, fx)
	}
}

func (m *machine) rewriteInOneRecord(now time.Time, fx *effects) {
	switch {
	case m.pending != nil: // a write is in flight, so leave the snapshot to the next update
		m.snapshotRequested = true
	case m.exists:
		m.startWrite(&write{snapshot: m.encodeSnapshot(now)}, now, fx)
	case m.logMayDiffer: // there is no state, but a failed write may have left one in the log
		m.startWrite(&write{tombstone: true}, now, fx)
	}
}

// resetSnapshotSchedule begins the count towards the next snapshot. It is called when a snapshot, or its first part, is in the log.
func (m *machine) resetSnapshotSchedule() {
	m.sinceSnapshot = writeCounts{}
	m.snapshotRequested = false
}

func (m *machine) nextHeader(now time.Time) header {
	h := m.header
	h.snapshotEpoch++
	h.writtenMS = now.UnixMilli()
	return h
}

func (m *machine) encodeSnapshot(now time.Time) []byte {
	return appendSnapshot(nil, m.nextHeader(now), &m.batches, m.completeCount())
}
