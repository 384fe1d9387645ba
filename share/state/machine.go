package state

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
)

// This file has the share coordinator's state machine for one share-partition.
//
// machine_requests.go handles the requests, and machine_writes.go the results of writes.

// action is an effect of a state machine, other than a write.
type action struct {
	request  *Request
	result   Result
	kind     actionKind
	snapshot finishedSnapshot
}

type actionKind int8

const (
	sendResponse actionKind = iota // respond to request with result
	lookUpAgain                    // request has reached a dead state machine, and must look up its key again
	trimLog                        // snapshot, which had several parts, is complete, so old records of the log may be deleted
)

type effects = coordinator.Effects[action]

// machine is the state machine of one share-partition. It has one write under way at a time, and
// its state changes when that write is durable.
type machine struct {
	key    Key
	limits *limits

	stored                   // the state: its header, with the epochs and the start offset, and its batches
	exists             bool  // stored is valid
	snapshotRequested  bool  // the next update should write a snapshot, even after few updates
	snapshotOffset     int64 // the offset of the newest snapshot in the coordinator's log
	sinceSnapshot      writeCounts
	unfinishedSnapshot *snapshotProgress // nil unless a snapshot in parts is planned or under way

	// A write that has failed may be in the log nevertheless. The next two fields make the log agree with the memory again; see
	// failed_write.go.
	logMayDiffer  bool   // a write has failed, so the next write must have the whole state
	writeToRepeat *write // a failed deletion or replacement of a large state, which is written again before any other request

	pending *write            // the write in flight, or nil
	waiting []*Request        // the requests that wait for that write
	room    coordinator.Usage // what the coordinator's limits still allow
	dead    bool              // the runtime removes this state machine
}

// writeCounts counts what was written to the log since the last snapshot of a state began.
type writeCounts struct {
	updates, batches   int // the updates of this state, and their batches
	otherStatesBatches int // the batches in the snapshots of other large states; see rewriteIfSnapshotsPileUp
}

func newMachine(key Key, l *limits) *machine {
	return &machine{key: key, limits: l}
}

// markDeadIfEmpty ends a state machine that has no state, and certainly has none in the log.
func (m *machine) markDeadIfEmpty() {
	if !m.exists && !m.logMayDiffer && m.pending == nil {
		m.dead = true
	}
}

// Written and the following methods make machine a coordinator.StateMachine.

// Resign responds to all waiting requests with kerr.NotCoordinator.
func (m *machine) Resign(_ time.Time, fx *effects) {
	if m.pending != nil && m.pending.request != nil {
		fail(fx, m.pending.request, kerr.NotCoordinator)
	}
	for _, r := range m.waiting {
		fail(fx, r, kerr.NotCoordinator)
	}
	m.pending = nil
	m.waiting = nil
	m.dead = true
}

// Loaded restarts a snapshot in parts that the previous coordinator has not finished.
func (m *machine) Loaded(now time.Time, fx *effects) { m.writePart(now, fx) }

func (m *machine) Tick(now time.Time, fx *effects) { m.writePart(now, fx) }

func (m *machine) NextTick() time.Time {
	if m.unfinishedSnapshot == nil || m.pending != nil {
		return time.Time{}
	}
	return m.unfinishedSnapshot.retryAt
}

func (m *machine) Dead() bool { return m.dead }

// These are the sizes of a state in memory, in bytes, without its group id. TestMemorySize compares them with the heap.
const (
	machineBytes = 500
	batchBytes   = 48
)

// Usage counts the group id twice, because it is in m.key, and in the name under which the runtime keeps the state machine.
func (m *machine) Usage() coordinator.Usage {
	return coordinator.Usage{Bytes: machineBytes + 2*len(m.key.Group) + m.batches.bytes(), Requests: len(m.waiting)}
}

func (m *machine) SetRoom(room coordinator.Usage) { m.room = room }
