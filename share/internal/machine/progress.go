package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// DeliveredAt returns when a session has got the record at an offset, or queue.Never if it does not hold that record.
func (m *Machine[F, A]) DeliveredAt(h queue.Holder, offset int64) time.Duration {
	if m.queue == nil {
		return queue.Never
	}
	return m.queue.DeliveredAt(h, offset)
}

// AwaitsCoordinator reports whether deliveries wait for a load or a check that is under way.
func (m *Machine[F, A]) AwaitsCoordinator() bool {
	return m.closed == nil && (m.queue == nil || m.lease.checks > 0)
}
