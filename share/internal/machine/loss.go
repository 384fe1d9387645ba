package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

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

// takeDue is like take if a log line is allowed now. If the previous line is too recent, retryAt says when to ask again.
func (l *losses) takeDue(now time.Duration) (lost int64, retryAt time.Duration) {
	switch {
	case l.unlogged == 0:
		return 0, queue.Never
	case now < l.logAfter:
		return 0, l.logAfter
	}
	l.logAfter = now + LossLogInterval
	return l.take(), queue.Never
}

// followLogStart makes the queue give up the records below the log start offset. If that loses records, it asks for a tick at
// which they can be logged.
func (m *Machine[F, A]) followLogStart(in Input) {
	n := m.queue.FollowLogStart(in.LogStart, in.Rules)
	if n > 0 {
		m.losses.last = in.Now
		m.losses.unlogged += n
		m.effects.tickAt(m.losses.logAfter)
	}
}
