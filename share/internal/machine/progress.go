package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// OldestAcknowledged returns the earliest time of delivery of the records whose acknowledgement by a session is
// not stored yet, or queue.Never.
func (m *Machine[F, A]) OldestAcknowledged(h queue.Holder) time.Duration {
	if m.queue == nil {
		return queue.Never
	}
	return m.queue.OldestAcknowledged(h)
}

// AwaitsCoordinator reports whether deliveries wait for a load or a check that is under way.
func (m *Machine[F, A]) AwaitsCoordinator() bool {
	return m.closed == nil && (m.queue == nil || m.lease.checks > 0)
}
