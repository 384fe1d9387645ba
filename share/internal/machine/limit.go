package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol/sharestatus"
)

const (
	// smallQueue is the memory that a queue may take even if the broker's limit is exceeded, so that each
	// queue makes progress.
	smallQueue = 4 << 10
	// LimitLogInterval is the least time between two log lines about the limits of a share-partition.
	LimitLogInterval = time.Minute
)

// limits is about what keeps a queue from growing.
type limits struct {
	coordinatorFull bool
	checkAfter      time.Duration // a coordinator that is full is asked again then
	logAfter        time.Duration
}

// CoordinatorFull says whether the share coordinator has room for a larger state. Call it before WriteDone and CheckDone.
func (m *Machine[F, A]) CoordinatorFull(full bool, in Input) {
	m.limits.coordinatorFull = full
	m.limits.checkAfter = in.Now + RetryPause
}

// checkRoom asks a coordinator that was full whether it has room again, unless another request does that.
func (m *Machine[F, A]) checkRoom(now time.Duration) {
	switch {
	case !m.limits.coordinatorFull || m.sessions == 0 || m.queue.Writing() || m.lease.checks > 0:
	case now < m.limits.checkAfter:
		m.tickAt(m.limits.checkAfter)
	default:
		m.limits.checkAfter = now + RetryPause
		m.startCheck(now, false)
	}
}

// memoryLimit says whose memory keeps the queue from taking new records, if any. An empty queue always takes some.
func (m *Machine[F, A]) memoryLimit(in Input) sharestatus.Limit {
	switch {
	case m.queue.Start() == m.queue.End():
	case in.MemoryExceeded && m.bytes > smallQueue:
		return sharestatus.LimitMemory
	case m.limits.coordinatorFull:
		return sharestatus.LimitCoordinator
	}
	return ""
}

// limit says why the queue takes none of the log's new records, if that is so.
func (m *Machine[F, A]) limit(in Input) sharestatus.Limit {
	limit := m.queue.Limit(in.Rules)
	switch {
	case limit == sharestatus.LimitBatch:
	case m.queue.End() >= in.LogEnd:
		return ""
	case m.memoryLimit(in) != "":
		return m.memoryLimit(in)
	}
	return limit
}

// reportLimit asks for a log line if a limit leaves a fetch without records. Locks do that in any busy queue.
func (m *Machine[F, A]) reportLimit(in Input) {
	if in.Now < m.limits.logAfter || m.queue.End() >= in.LogEnd {
		return
	}
	switch limit := m.limit(in); limit {
	case sharestatus.LimitMemory, sharestatus.LimitCoordinator, sharestatus.LimitFeature:
		m.effects.Limit = limit
		m.limits.logAfter = in.Now + LimitLogInterval
	}
}
