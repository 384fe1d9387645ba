package state

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// This file handles a failed write of a share-partition's state machine to the coordinator's log. The write has not changed the
// state in memory, but its records may be in the log nevertheless. A later load of the log would then build a different state.
//
// The remedy depends on whether the state is large.
//
//   - If the state is not large, m.logMayDiffer makes the next write store the whole state, which overrides the failed write.
//   - A part is tried again after a pause.
//   - A deletion or replacement of a large state is kept in m.writeToRepeat, and is repeated before any other request.
//   - An update of a large state has no remedy. It may take effect at the next load, as if only its response had been lost.

// handleFailedWrite chooses the remedy for the failed write w.
func (m *machine) handleFailedWrite(now time.Time, w *write, fx *effects) {
	wasRepetition := m.writeToRepeat != nil // while this field is set, only its copies are written
	switch {
	case w.part != noPart:
		m.unfinishedSnapshot.retryAt = now.Add(partRetryDelay)
	case wasRepetition: // the waiting requests fail, and the next request starts another repetition
		for _, r := range m.waiting {
			fail(fx, r, kerr.CoordinatorNotAvailable)
		}
		m.waiting = nil
	case m.logMayDiffer: // an earlier failure has chosen the remedy already
		m.unfinishedSnapshot = nil
	case !m.isLarge():
		m.logMayDiffer = true
		m.unfinishedSnapshot = nil
	case w.tombstone || w.replacement != nil: // a deletion or replacement of a large state
		m.writeToRepeat = &write{tombstone: w.tombstone, snapshot: w.snapshot, replacement: w.replacement}
		m.unfinishedSnapshot = nil
	default: // an update of a large state
	}
}

// repeatFailedWrite starts a copy of m.writeToRepeat, unless a write is in flight.
func (m *machine) repeatFailedWrite(now time.Time, fx *effects) {
	if m.pending == nil {
		m.startWrite(new(*m.writeToRepeat), now, fx)
	}
}
