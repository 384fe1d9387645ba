package machine

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/share/state"
)

// This file loads the queue from the share coordinator, and writes its changes there.
//
// Each successful request renews the lease, the time for which this leader may deliver records. The reason is that the coordinator
// would have refused a leader that was replaced.

const (
	// RetryPause is the time between two attempts to reach the share coordinator. For loads, the pause begins at
	// firstLoadPause and grows to RetryPause.
	RetryPause     = time.Second
	firstLoadPause = 50 * time.Millisecond
	// quietLoadFailures is the number of failed loads that are normal just after an election.
	quietLoadFailures = 3
)

var (
	errReplaced = apierror.New(kerr.NotLeaderForPartition, "The state of the share-partition was replaced, or it has a newer leader.")
	// errNotInitialized has the error code that Kafka uses in this case.
	errNotInitialized = apierror.New(kerr.UnknownServerError,
		"The share group has no state for the partition. A member must subscribe to the topic, and get the partition assigned.")
)

// Op is the kind of a Request.
type Op int8

// The caller reports the result of each request exactly once.
const (
	OpNone  Op = iota
	OpLoad     // read the state, and call LoadDone
	OpCheck    // ask whether the epochs of the Update are still valid, and call CheckDone
	OpWrite    // write the Update, and call WriteDone
)

// Request is a request to the share coordinator. An event causes at most one.
type Request[A any] struct {
	Op     Op
	Update state.Update
	Token  Token[A]
}

// Token identifies a Request. The caller passes it back to the state machine with the result.
type Token[A any] struct {
	Start       time.Duration // the earliest time to send the request; it is in the future only for the retry of a load
	generation  Generation
	acks        []A         // the acknowledgements that wait for this write
	checkReason checkReason // only for OpCheck
}

// store is the state of the loads and writes.
type store[A any] struct {
	stateEpoch, leaderEpoch int32
	loadFailures            int // the number of failed loads in this generation
	acks                    []A // the acknowledgements that wait for the next write
	// writeAfter is the end of the pause after a failed write, or 0 if the last write has succeeded. During the pause, a write
	// begins only if an acknowledgement waits for it.
	writeAfter time.Duration
}

func (s *store[A]) lastWriteFailed() bool { return s.writeAfter != 0 }

func (s *store[A]) takeAcks() []A {
	acks := s.acks
	s.acks = nil
	return acks
}

// request puts a request into the effects. It returns the request, so that the caller can fill in more fields.
func (m *Machine[F, A]) request(op Op, start time.Duration) *Request[A] {
	m.effects.Request = Request[A]{
		Op:     op,
		Update: state.Update{StateEpoch: m.store.stateEpoch, LeaderEpoch: m.store.leaderEpoch},
		Token:  Token[A]{Start: start, generation: m.generation},
	}
	return &m.effects.Request
}

// Reload drops the queue, and loads it again. If no share session needs the share-partition, Reload closes the state machine instead.
func (m *Machine[F, A]) Reload(in Input) {
	if m.closeErr != nil || m.sessions == 0 {
		m.Close(errReplaced)
		return
	}
	m.dropQueue(errReplaced)
	m.store.loadFailures = 0
	m.lease.wait.requestBegan(in.Now)
	m.request(OpLoad, in.Now)
}

// orderChanged reports whether the group has turned ordering by key on or off since the load. If so, the queue delivers nothing
// until it is loaded again.
func (m *Machine[F, A]) orderChanged(in Input) bool { return m.queue.Ordered() != in.Rules.OrderByKey }

// LoadDone takes the result of a load: the stored state and the leader epoch with which it was read, or an error. After
// an error it loads again, as long as a session needs the state and this broker may still be the leader.
func (m *Machine[F, A]) LoadDone(t Token[A], stored state.State, leaderEpoch int32, err error, in Input) {
	switch {
	case t.generation != m.generation: // a late response is ignored
	case err == nil:
		m.queue = queue.New(stored, in.Rules, in.Now, m.origin)
		m.queue.Gaps = in.Gaps
		m.store.stateEpoch = stored.StateEpoch
		m.store.leaderEpoch = leaderEpoch
		m.lease.renew(t.Start, in.Now)
		m.retryMinBytesFetches() // they must look at the new queue
		m.Step(in)
	case errors.Is(err, state.ErrNotInitialized):
		m.Close(errNotInitialized)
	case state.Stale(err), errors.Is(err, kerr.NotLeaderForPartition): // this broker's epochs are outdated, or it no longer leads
		m.Close(errReplaced)
	case m.sessions == 0: // nobody needs the state any more; close with the same error as Reload does in this case
		m.Close(errReplaced)
	default:
		if m.store.loadFailures == quietLoadFailures { // report one failure for the caller's log: the first after the normal ones
			m.effects.LoadFailure = err
		}
		m.store.loadFailures++
		pause := backoff.Policy{First: firstLoadPause, Max: RetryPause}.After(m.store.loadFailures)
		m.request(OpLoad, in.Now+pause)
	}
}

// startWrite writes all changes of the queue, unless a write is in flight.
func (m *Machine[F, A]) startWrite(in Input) {
	now := in.Now
	if !m.queue.NeedsWrite() || m.queue.Writing() {
		return
	}
	if len(m.store.acks) == 0 && now < m.store.writeAfter {
		m.effects.tickAt(m.store.writeAfter)
		return
	}
	r := m.request(OpWrite, now)
	r.Update.StartOffset, r.Update.Batches = m.queue.BeginWrite(nil, in.Rules, now) // nil: no slice to reuse for the batches
	r.Token.acks = m.store.takeAcks()
}

// WriteDone takes the result of a write, and responds to the acknowledgements that waited for it. If the error says that the
// queue is stale, the queue is loaded again. After any other error the members still hold the records, and can acknowledge again.
func (m *Machine[F, A]) WriteDone(t Token[A], err error, in Input) {
	// If the queue was dropped meanwhile, the acknowledgements still get their result. The lease and the pause after a failure are
	// updated too, because they describe the contact with the coordinator, and not one queue.
	isCurrent := m.isCurrent(t.generation)
	if isCurrent {
		m.queue.EndWrite(err == nil, in.Rules, in.Now)
	}
	switch {
	case err == nil:
		m.store.writeAfter = 0
		m.lease.renew(t.Start, in.Now)
		m.effects.respond(t.acks, nil)
	case state.Stale(err):
		m.store.writeAfter = in.Now + RetryPause
		m.effects.respond(t.acks, errReplaced)
		if isCurrent {
			m.Reload(in)
		}
	default:
		if !m.store.lastWriteFailed() && m.closeErr == nil { // the caller logs only the first of several failures in a row
			m.effects.WriteFailure = err
		}
		m.store.writeAfter = in.Now + RetryPause
		notStored := apierror.New(kerr.KafkaStorageError, "The share coordinator has not stored the acknowledgement (%v). Send it again.", err)
		m.effects.respond(t.acks, notStored)
	}
	m.Step(in)
}
