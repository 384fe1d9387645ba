package state

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
)

const (
	// maxBatches is the number of batches from which a state grows only by writes that move its start
	// offset. Those may take it to twice as many.
	maxBatches = 40_000
	// freeBatches is the number of batches that a state may have although the memory limit is reached.
	freeBatches = 16
	// maxWaiting is the number of requests that may wait for the write of one share-partition.
	maxWaiting = 256

	// What a state takes in memory, in bytes, without its group id. TestMemorySize compares the numbers
	// with the heap.
	machineBytes = 500
	batchBytes   = 48
)

// limits is what all state machines of a coordinator keep to.
type limits struct {
	updatesPerSnapshot int
	reserveBytes       int // the memory that is left when states become full
}

func limitsOf(cfg Config) *limits {
	return &limits{updatesPerSnapshot: int(cfg.UpdatesPerSnapshot), reserveBytes: int(cfg.MemoryBytes / 4)}
}

// action is a response that a step asks for.
type action struct {
	request *Request
	result  Result
	again   bool // the request found a dead entry, and has to look its key up again
}

type effects = coordinator.Effects[action]

// machine is the state machine of one share-partition. It has one write under way at a time, and
// its state changes when that write is durable.
type machine struct {
	key    Key
	limits *limits

	stored
	exists     bool  // stored is valid
	snapshotAt int64 // the offset of the batch with the newest snapshot
	updates    int   // since that snapshot
	// uncertain means that a write has failed, and may be in the log nevertheless. The next write has
	// the whole state, so that a load builds the state that is in memory.
	uncertain bool

	pending *write
	waiting []*Request
	room    coordinator.Usage
	dead    bool
}

func newMachine(key Key, l *limits) *machine {
	return &machine{key: key, limits: l}
}

// handle is the step for a valid request.
func (m *machine) handle(now time.Time, r *Request, fx *effects) {
	switch {
	case m.dead:
		fx.Do(action{request: r, again: true})
	case m.pending == nil || r.Op == OpSummary || r.isCheck():
		m.begin(now, r, fx)
		m.dieIfEmpty()
	case len(m.waiting) >= maxWaiting || m.room.Requests <= 0:
		fail(fx, r, kerr.CoordinatorNotAvailable)
	default:
		m.waiting = append(m.waiting, r)
	}
}

func fail(fx *effects, r *Request, err error) { fx.Do(action{request: r, result: Result{Err: err}}) }

func (m *machine) dieIfEmpty() { m.dead = m.dead || !m.exists && !m.uncertain && m.pending == nil }

// begin responds to a request, or begins its write.
func (m *machine) begin(now time.Time, r *Request, fx *effects) {
	if err := m.refusal(r); err != nil {
		fail(fx, r, err)
		return
	}
	switch {
	case r.Op == OpSummary, r.isCheck():
		m.respond(r, fx)
	case r.Op == OpInitialize && (!r.Guarded || !m.exists):
		m.initialize(now, r, fx)
	case r.Op == OpInitialize && m.uncertain:
		m.write(&write{request: r, snapshot: m.snapshot(now)}, now, fx)
	case r.Op == OpDelete && (m.exists || m.uncertain):
		m.write(&write{request: r, tombstone: true}, now, fx)
	case r.Op == OpInitialize, r.Op == OpDelete:
		m.respond(r, fx)
	case r.Op == OpRead:
		// This is written even if the epoch is known. A coordinator that was replaced cannot write, and
		// so cannot give a leader an old state.
		m.update(now, r, Update{LeaderEpoch: r.LeaderEpoch, StartOffset: NoOffset}, fx)
	case m.mayGrow(r.Update):
		m.update(now, r, r.Update, fx)
	default:
		fx.NoRoom = true
		fail(fx, r, kerr.CoordinatorNotAvailable)
	}
}

// refusal returns why the state does not accept a request. An epoch of −1 is not compared.
func (m *machine) refusal(r *Request) error {
	older := func(epoch, known int32) bool { return epoch != -1 && epoch < known }
	switch r.Op {
	case OpInitialize:
		if m.exists && !r.Guarded && older(r.StateEpoch, m.stateEpoch) {
			return kerr.FencedStateEpoch
		}
	case OpRead, OpWrite:
		switch {
		case !m.exists:
			return ErrNotInitialized
		case older(r.LeaderEpoch, m.leaderEpoch):
			return kerr.FencedLeaderEpoch
		case r.Op == OpRead:
		case older(r.StateEpoch, m.stateEpoch):
			return kerr.FencedStateEpoch
		case r.Guarded && (r.StateEpoch != m.stateEpoch || m.leaderEpoch == unread):
			// A group that was deleted and made again repeats its state epochs.
			return kerr.FencedStateEpoch
		}
	}
	return nil
}

// mayGrow reports whether there is room for an update. One that moves the start offset needs no
// room, because that is how a state shrinks.
func (m *machine) mayGrow(u Update) bool {
	after := m.batches.count + 2*len(u.Batches) // at most
	switch {
	case len(u.Batches) == 0, after <= freeBatches:
		return true
	case u.StartOffset > m.startOffset:
		return after <= 2*maxBatches
	}
	return after <= maxBatches && 2*len(u.Batches)*batchBytes <= m.room.Bytes
}

// full reports whether the leader should deliver no new records.
func (m *machine) full() bool {
	return m.batches.count >= maxBatches/4*3 || m.batches.count > freeBatches && m.room.Bytes < m.limits.reserveBytes
}

func (m *machine) initialize(now time.Time, r *Request, fx *effects) {
	fresh := &stored{header: header{stateEpoch: r.StateEpoch, leaderEpoch: unread, startOffset: r.StartOffset, createdMS: now.UnixMilli(), writtenMS: now.UnixMilli()}}
	if m.exists {
		fresh.snapshotEpoch, fresh.createdMS = m.snapshotEpoch+1, m.createdMS
		if r.StateEpoch == -1 {
			fresh.stateEpoch = m.stateEpoch
		}
	}
	m.write(&write{request: r, snapshot: appendSnapshot(nil, fresh.header, &fresh.batches, fresh.complete()), replacement: fresh}, now, fx)
}

// update writes an update, after a snapshot if one is due. A large state has more updates between
// two snapshots, so that the work for each update does not depend on the size of the state.
func (m *machine) update(now time.Time, r *Request, u Update, fx *effects) {
	w := &write{request: r, update: u, hasUpdate: true, snapshotEpoch: m.snapshotEpoch}
	if m.uncertain || m.updates >= max(m.limits.updatesPerSnapshot, m.batches.count) {
		w.snapshot = m.snapshot(now)
		w.snapshotEpoch++
	}
	m.write(w, now, fx)
}

// snapshot returns the value of the next snapshot.
func (m *machine) snapshot(now time.Time) []byte {
	h := m.header
	h.snapshotEpoch, h.writtenMS = h.snapshotEpoch+1, now.UnixMilli()
	return appendSnapshot(nil, h, &m.batches, m.complete())
}

// rewrite writes the state again, so that its older records are not needed any more.
func (m *machine) rewrite(now time.Time, fx *effects) {
	switch {
	case m.pending != nil:
		m.updates = max(m.limits.updatesPerSnapshot, 2*maxBatches) // the next update writes a snapshot
	case m.exists:
		m.write(&write{snapshot: m.snapshot(now)}, now, fx)
	case m.uncertain:
		m.write(&write{tombstone: true}, now, fx)
	}
}

func (m *machine) write(w *write, now time.Time, fx *effects) {
	w.key, w.timeMS, m.pending = m.key, now.UnixMilli(), w
	fx.Write(w)
}

// respond responds to a request that has succeeded.
func (m *machine) respond(r *Request, fx *effects) {
	result := Result{Summary: noState, Full: m.full()}
	if m.exists {
		result.Summary = Summary{StateEpoch: m.stateEpoch, LeaderEpoch: max(m.leaderEpoch, 0), StartOffset: m.startOffset, Complete: m.complete()}
	}
	if r.Op == OpRead {
		result.Batches = slices.AppendSeq(make([]Batch, 0, m.batches.count), m.batches.all())
	}
	fx.Do(action{request: r, result: result})
}

// The following methods make machine a coordinator.StateMachine.

// Written applies a write that is durable, responds to its request, and begins the next one.
func (m *machine) Written(now time.Time, _ coordinator.Write, base int64, err error, fx *effects) {
	w := m.pending
	if w == nil { // resigned
		return
	}
	m.pending, m.uncertain = nil, err != nil
	if err == nil {
		m.commit(w, base)
	}
	switch {
	case w.request == nil:
	case err != nil:
		fail(fx, w.request, appendError(err))
	default:
		m.respond(w.request, fx)
	}
	for len(m.waiting) > 0 && m.pending == nil {
		r := m.waiting[0]
		m.waiting = slices.Delete(m.waiting, 0, 1)
		m.begin(now, r, fx)
	}
	m.dieIfEmpty()
}

func (m *machine) commit(w *write, base int64) {
	switch {
	case w.tombstone:
		m.exists, m.stored = false, stored{}
	case w.replacement != nil:
		m.exists, m.stored, m.snapshotAt, m.updates = true, *w.replacement, base, 0
	case w.snapshot != nil:
		m.snapshotEpoch, m.writtenMS, m.snapshotAt, m.updates = m.snapshotEpoch+1, w.timeMS, base, 0
	}
	if w.hasUpdate {
		m.apply(w.update)
		m.updates++
	}
}

// Resign responds to all waiting requests with kerr.NotCoordinator.
func (m *machine) Resign(_ time.Time, fx *effects) {
	if m.pending != nil && m.pending.request != nil {
		fail(fx, m.pending.request, kerr.NotCoordinator)
	}
	for _, r := range m.waiting {
		fail(fx, r, kerr.NotCoordinator)
	}
	m.pending, m.waiting, m.dead = nil, nil, true
}

func (m *machine) Loaded(time.Time, *effects) {}

func (m *machine) Tick(time.Time, *effects) {}

func (m *machine) NextTick() time.Time { return time.Time{} }

func (m *machine) Dead() bool { return m.dead }

func (m *machine) Usage() coordinator.Usage {
	return coordinator.Usage{Bytes: machineBytes + 2*len(m.key.Group) + m.batches.count*batchBytes, Requests: len(m.waiting)}
}

func (m *machine) SetRoom(room coordinator.Usage) { m.room = room }
