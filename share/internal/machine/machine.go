package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// Machine is a share-partition on its leader, as a pure state machine. It is not safe for concurrent use.
//
// F identifies a fetch, and A the acknowledgements of one request. The machine only hands them back.
type Machine[F comparable, A any] struct {
	queue      *queue.Queue // nil while it loads, and after the close
	origin     queue.Origin // returns the wall-clock time at which Input.Now was 0, because the stored state has Unix times
	generation Generation   // grows each time that the queue is dropped
	closeErr   error        // why the share-partition has closed, or nil
	bytes      int64        // the queue's memory, as far as the effects have reported it

	sessions    int           // how many sessions are attached
	unusedSince time.Duration // without sessions, the share-partition closes KeepUnused after this time

	store        store[A] // the loads from the share coordinator, and the writes to it
	lease        lease
	waiters      waiters[F]
	letters      deadLetters // the writer of dead letters
	losses       losses
	limits       limits       // whether the coordinator is too full to store a larger state
	partialBatch partialBatch // a range at the end of the log in which a fetch has found no whole batch

	effects Effects[F, A] // the effects of the current event
}

// New returns a share-partition that has one session. Call Reload next, which loads the queue.
func New[F comparable, A any](origin queue.Origin) Machine[F, A] {
	return Machine[F, A]{origin: origin, sessions: 1, effects: Effects[F, A]{TickAt: queue.Never}}
}

// Step starts the work that is due: it wakes a fetch, writes changes and dead letters, and sets the timer.
//
// Most events call Step themselves at their end. The events of a client's request do not, because the request holds locks that
// must not be held during a write. The comment of each such event says when the caller must call Step.
func (m *Machine[F, A]) Step(in Input) {
	if m.queue == nil {
		return
	}
	// If the group has turned the order by key on or off, the queue must be loaded again. The reload waits until all changes
	// are stored.
	if m.orderChanged(in) && !m.queue.NeedsWrite() && !m.queue.Writing() {
		m.Reload(in)
		return
	}
	m.effects.WakeOne = m.takeNextToWake(in)
	m.setBytes(m.queue.Bytes())
	m.startDeadLetters()
	m.startWrite(in)
	m.checkRoom(in.Now)
	m.effects.tickAt(m.queue.Deadline())
	if m.sessions == 0 {
		m.effects.tickAt(m.unusedSince + KeepUnused)
	}
}

// Tick is the timer's event. It ends what has expired: acquisition locks, the back-offs of failed records, and the back-off after a
// failed renewal of the lease. It closes an idle share-partition that has had no session for KeepUnused.
func (m *Machine[F, A]) Tick(in Input) {
	lost, retryAt := m.losses.takeDue(in.Now)
	m.effects.Lost += lost
	m.effects.tickAt(retryAt)
	m.endCheckBackoff(in.Now)
	if m.queue == nil {
		return
	}
	m.queue.Expire(in.Rules, in.Now)
	if m.sessions == 0 && in.Now >= m.unusedSince+KeepUnused {
		if m.isIdle() {
			m.Close(errUnused)
			return
		}
		m.unusedSince = in.Now // look again after another KeepUnused
	}
	m.Step(in)
}

// Close ends the share-partition for good. It stores nothing. Waiting and later requests get err.
func (m *Machine[F, A]) Close(err error) {
	if m.closeErr != nil {
		return
	}
	m.closeErr = err
	m.dropQueue(err)
	m.effects.Closed = err
	m.effects.RetryAll = m.waiters.all()
	m.effects.Lost += m.losses.take()
}

// dropQueue forgets the queue. The acknowledgements that wait for the next write get err.
func (m *Machine[F, A]) dropQueue(err error) {
	m.effects.respond(m.store.takeAcks(), err)
	m.setBytes(0)
	m.queue = nil
	m.generation++
}

// Generation identifies one queue of a machine, from the start of its load until it is dropped. Work outside the machine carries
// its generation, so that a late result changes no newer queue.
type Generation int

// isCurrent reports whether the machine still has the queue of a generation.
func (m *Machine[F, A]) isCurrent(g Generation) bool { return g == m.generation && m.queue != nil }
