package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// Holds reports whether a session has records, and whether one of them is in its last delivery.
func (m *Machine[F, A]) Holds(h queue.Holder, rules *queue.Rules) (some, lastAttempt bool) {
	if m.queue == nil {
		return false, false
	}
	return m.queue.Holds(h, rules)
}

// Held returns the number of records that a session has, and has not acknowledged.
func (m *Machine[F, A]) Held(h queue.Holder) int64 {
	if m.queue == nil {
		return 0
	}
	return m.queue.Held(h)
}

// ExtendLocks renews the locks of the records that a session has got at deliveredSince or later.
func (m *Machine[F, A]) ExtendLocks(h queue.Holder, deliveredSince time.Duration, in Input) {
	if m.queue != nil {
		m.queue.ExtendLocks(h, deliveredSince, in.Rules, in.Now)
	}
}

// TimeLocks lets the session locks of a session expire.
func (m *Machine[F, A]) TimeLocks(h queue.Holder, in Input) {
	if m.queue != nil {
		m.queue.TimeLocks(h, in.Rules, in.Now)
	}
}

// StretchLocks lets the locks of a session last for a multiple of their duration.
func (m *Machine[F, A]) StretchLocks(h queue.Holder, times int, rules *queue.Rules) {
	if m.queue != nil {
		m.queue.StretchLocks(h, times, rules)
	}
}
