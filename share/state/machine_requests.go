package state

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// maxWaiting is the number of requests that may wait for the write of one share-partition.
const maxWaiting = 256

// handle takes a valid request. While a write is in flight, the requests that may write have to wait.
func (m *machine) handle(now time.Time, r *Request, fx *effects) {
	switch {
	case m.dead:
		fx.Do(action{kind: lookUpAgain, request: r})
	case m.pending == nil || r.writesNothing():
		m.begin(now, r, fx)
		m.markDeadIfEmpty()
	case len(m.waiting) >= maxWaiting || m.room.Requests <= 0: // too many requests wait, here or in the whole coordinator
		fail(fx, r, kerr.CoordinatorNotAvailable)
	default:
		m.waiting = append(m.waiting, r)
	}
}

// writesNothing reports whether r only asks for a summary, or only checks the leader's epochs.
func (r *Request) writesNothing() bool { return r.Op == OpSummary || r.isCheck() }

func fail(fx *effects, r *Request, err error) {
	fx.Do(action{kind: sendResponse, request: r, result: Result{Err: err}})
}

// begin responds to a request, or begins its write.
func (m *machine) begin(now time.Time, r *Request, fx *effects) {
	if m.writeToRepeat != nil && !r.writesNothing() {
		// The request is the next one after the repeated write.
		m.waiting = slices.Insert(m.waiting, 0, r)
		m.repeatFailedWrite(now, fx)
		return
	}
	if err := m.refusal(r); err != nil {
		fail(fx, r, err)
		return
	}
	switch {
	case r.writesNothing():
		m.respond(r, fx)
	case r.Op == OpInitialize && r.Guarded && m.exists: // Guarded asks to keep an existing state
		m.keepState(now, r, fx)
	case r.Op == OpInitialize:
		m.initialize(now, r, fx)
	case r.Op == OpDelete:
		m.deleteState(now, r, fx)
	case r.Op == OpRead:
		// An OpRead writes the leader epoch even if it is unchanged. That write fails on a coordinator that has been replaced, which
		// therefore cannot give a leader an old state.
		m.writeUpdate(now, r, Update{LeaderEpoch: r.LeaderEpoch, StartOffset: NoOffset}, fx)
	case m.mayGrow(r): // an OpWrite for which there is memory
		m.writeUpdate(now, r, r.Update, fx)
	default: // an OpWrite for which there is no memory
		fx.NoRoom = true
		fail(fx, r, kerr.CoordinatorNotAvailable)
	}
}

// keepState responds to a request once the log is known to have the existing state.
func (m *machine) keepState(now time.Time, r *Request, fx *effects) {
	if m.logMayDiffer {
		m.startWrite(&write{request: r, snapshot: m.encodeSnapshot(now)}, now, fx)
		return
	}
	m.respond(r, fx)
}

// initialize writes a new state that has no batches.
func (m *machine) initialize(now time.Time, r *Request, fx *effects) {
	fresh := &stored{header: header{
		stateEpoch:  r.StateEpoch,
		leaderEpoch: epochNeverRead,
		startOffset: r.StartOffset,
		createdMS:   now.UnixMilli(),
		writtenMS:   now.UnixMilli(),
	}}
	if m.exists {
		fresh.snapshotEpoch = m.snapshotEpoch + 1
		fresh.createdMS = m.createdMS
		if r.StateEpoch == -1 { // the request has no state epoch
			fresh.stateEpoch = m.stateEpoch
		}
	}
	snapshot := appendSnapshot(nil, fresh.header, &fresh.batches, fresh.completeCount())
	m.startWrite(&write{request: r, snapshot: snapshot, replacement: fresh}, now, fx)
}

// deleteState writes a tombstone, unless the log certainly has no state.
func (m *machine) deleteState(now time.Time, r *Request, fx *effects) {
	if m.exists || m.logMayDiffer {
		m.startWrite(&write{request: r, tombstone: true}, now, fx)
		return
	}
	m.respond(r, fx)
}

// writeUpdate writes an update, after a snapshot of the whole state if one is due. A state that is too large for one record gets its
// regular snapshots elsewhere (parts.go).
func (m *machine) writeUpdate(now time.Time, r *Request, u Update, fx *effects) {
	w := &write{request: r, update: u, hasUpdate: true, snapshotEpoch: m.snapshotEpoch}
	if m.logMayDiffer || (m.snapshotIsDue() && !m.isLarge()) {
		w.snapshot = m.encodeSnapshot(now)
		w.snapshotEpoch++
	}
	m.startWrite(w, now, fx)
}

// respond responds to a request that has succeeded.
func (m *machine) respond(r *Request, fx *effects) {
	result := Result{Summary: noState, Full: m.isFull()} // Full tells the leader that the state is near its size or memory limit
	if m.exists {
		result.Summary = Summary{
			StateEpoch:    m.stateEpoch,
			LeaderEpoch:   max(m.leaderEpoch, 0), // epochNeverRead, which is −1, becomes 0
			StartOffset:   m.startOffset,
			CompleteCount: m.completeCount(),
		}
	}
	if r.Op == OpRead {
		m.addBatches(r, &result)
	}
	fx.Do(action{kind: sendResponse, request: r, result: result})
}

// addBatches puts the state's batches into the result of a read. A leader reads a long list in pages.
func (m *machine) addBatches(r *Request, result *Result) {
	isLong := m.batches.packed != nil // only a long list is kept in the compact encoding
	switch {
	case r.pageOffset > 0: // the leader asks for a further page
		result.pages = []page{m.batches.pageFrom(r.pageOffset, m.limits.pageBytes)}
	case r.paged && isLong: // r.paged means that the leader accepts pages
		result.pages = []page{m.batches.pageFrom(0, m.limits.firstPageBytes)}
	default:
		// The list is short, or the reader is not Gracchus, whose leaders always ask for pages.
		result.Batches = make([]Batch, 0, min(m.batches.count, unpagedReadLimit))
		for b := range m.batches.all() {
			if len(result.Batches) == unpagedReadLimit {
				break
			}
			result.Batches = append(result.Batches, b)
		}
	}
}
