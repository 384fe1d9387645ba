package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// This file keeps a queue from taking new records while its broker or its share coordinator is short of memory.
//
// New records are those that were never delivered. Taking them makes the state larger, both here and at the coordinator, which
// stores it. The response to each write or check says whether the coordinator is full.

const (
	// smallQueue is the memory that a queue is allowed to use even if the broker's limit is exceeded, so that each
	// queue makes progress.
	smallQueue = 4 << 10
	// LimitLogInterval is the least time between two log lines about the limits of a share-partition.
	LimitLogInterval = time.Minute
)

// limits is what the state machine remembers about the limits of its queue.
type limits struct {
	coordinatorFull bool          // the share coordinator has no room for a larger state
	checkAfter      time.Duration // when to ask a full coordinator again
	logAfter        time.Duration // the earliest time of the next log line
}

// CoordinatorFull is the event that a response has said whether the share coordinator is full. Call it before WriteDone and
// CheckDone.
func (m *Machine[F, A]) CoordinatorFull(full bool, in Input) {
	m.limits.coordinatorFull = full
	m.limits.checkAfter = in.Now + RetryPause
}

// checkRoom asks a full coordinator whether it has room again, at most once in RetryPause. It does not ask if no member has a
// session, or if a request is in flight, whose response will say it anyway.
func (m *Machine[F, A]) checkRoom(now time.Duration) {
	requestInFlight := m.queue.Writing() || m.lease.checksInFlight > 0
	if !m.limits.coordinatorFull || m.sessions == 0 || requestInFlight {
		return
	}
	if now < m.limits.checkAfter {
		m.effects.tickAt(m.limits.checkAfter)
		return
	}
	m.limits.checkAfter = now + RetryPause
	m.startCheck(now, forInformation)
}

// memoryLimit says whether the memory of the broker or of the coordinator keeps the queue from taking new records. It
// returns "" if neither does.
func (m *Machine[F, A]) memoryLimit(in Input) sharestatus.Limit {
	switch {
	case m.queue.Start() == m.queue.End(): // an empty queue always takes some records
		return ""
	case in.MemoryExceeded && m.bytes > smallQueue:
		return sharestatus.LimitMemory
	case m.limits.coordinatorFull:
		return sharestatus.LimitCoordinator
	}
	return ""
}

func (m *Machine[F, A]) lacksMemory(in Input) bool { return m.memoryLimit(in) != "" }

// blockingLimit returns the limit that keeps the queue from taking new records. It returns "" if no limit does, or if the log has no
// new records.
func (m *Machine[F, A]) blockingLimit(in Input) sharestatus.Limit {
	queueLimit := m.queue.Limit(in.Rules) // one of the queue's own limits, such as that on the number of locked records
	switch {
	case queueLimit == sharestatus.LimitBatch:
		// The queue must keep the order within each key, but cannot read the keys of a batch. That is reported even without new records.
		return queueLimit
	case m.queue.End() >= in.LogEnd:
		return ""
	case m.lacksMemory(in):
		return m.memoryLimit(in)
	}
	return queueLimit
}

// reportLimit asks for a log line if a limit has left a fetch without records. It does so only for a lack of memory. The other
// limits are normal: for example, any busy queue reaches its limit on locked records.
func (m *Machine[F, A]) reportLimit(in Input) {
	if in.Now < m.limits.logAfter || m.queue.End() >= in.LogEnd {
		return
	}
	switch reachedLimit := m.blockingLimit(in); reachedLimit {
	case sharestatus.LimitMemory, sharestatus.LimitCoordinator:
		m.effects.Limit = reachedLimit
		m.limits.logAfter = in.Now + LimitLogInterval
	}
}
