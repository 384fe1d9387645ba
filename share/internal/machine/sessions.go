package machine

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// This file counts the share sessions that use a share-partition, so that Tick can close one that nobody uses.

// KeepUnused is how long a share-partition stays open without a session. It stays longer while it has state that a
// reload would lose or delay; see isIdle.
const KeepUnused = 5 * time.Minute

var errUnused = apierror.New(kerr.NotLeaderForPartition, "The share-partition was dropped, because it had no session.")

// Attach adds a session. It returns false if the share-partition is closed. The caller then need not call Detach, because
// a closed share-partition never opens again.
func (m *Machine[F, A]) Attach(in Input) bool {
	m.sessions++
	// The group's offsets may have been reset while it had no members. Ask the share coordinator whether the queue is still valid.
	m.Validate(in)
	return m.closeErr == nil
}

// Detach removes a session. Its records stay locked unless EndSession has released them.
func (m *Machine[F, A]) Detach(in Input) {
	m.sessions--
	m.unusedSince = in.Now
	m.Step(in)
}

// Use keeps a share-partition open for KeepUnused, although it may have no session.
func (m *Machine[F, A]) Use(in Input) { m.unusedSince = in.Now }

// EndSession releases the records of a session.
func (m *Machine[F, A]) EndSession(h queue.Holder, in Input) {
	if m.queue != nil {
		m.queue.EndSession(h, in.Rules, in.Now)
	}
	m.Step(in)
}

// isIdle reports whether the queue can be dropped without losing or delaying anything.
func (m *Machine[F, A]) isIdle() bool {
	n := m.queue.Counts()
	awaitsRetryOrDeadLetter := n.Waiting+n.Archiving != 0
	hasUnstoredChanges := m.queue.NeedsWrite() || m.queue.Writing()
	// A member has stopped without finishing its very first record (HasAbandonedFirst), so that record may make every member fail. This
	// suspicion is not stored, so a reload would lose it.
	return !awaitsRetryOrDeadLetter && !m.queue.HasAbandonedFirst() && !hasUnstoredChanges
}
