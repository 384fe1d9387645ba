package machine

import "time"

// This file handles lost records: those that retention or DeleteRecords removes from the log before the share group is done
// with them.

// LossLogInterval is the least time between two log lines about the lost records of a share-partition.
const LossLogInterval = time.Minute

// losses tracks the records that the log has deleted before they were done.
type losses struct {
	last     time.Duration // when records were last lost
	unlogged int64         // the number of lost records that no log line has reported yet
	logAfter time.Duration // the earliest time of the next log line
}

// take returns the number of unlogged records, and resets it.
func (l *losses) take() int64 {
	n := l.unlogged
	l.unlogged = 0
	return n
}

// followLogStart makes the queue give up the records below the log start offset. If that loses records, it asks for a tick at
// which reportLosses can report them.
func (m *Machine[F, A]) followLogStart(in Input) {
	n := m.queue.FollowLogStart(in.LogStart, in.Rules)
	if n > 0 {
		m.losses.last = in.Now
		m.losses.unlogged += n
		m.tickAt(m.losses.logAfter)
	}
}

// reportLosses asks for a log line about the lost records. If the previous line is too recent, it asks for a tick at the time
// when the next one is allowed.
func (m *Machine[F, A]) reportLosses(now time.Duration) {
	switch {
	case m.losses.unlogged == 0:
	case now < m.losses.logAfter:
		m.tickAt(m.losses.logAfter)
	default:
		m.effects.Lost += m.losses.take()
		m.losses.logAfter = now + LossLogInterval
	}
}
