package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// Input is what the machine knows of the outside at the time of an event.
type Input struct {
	Now   time.Duration // since any fixed moment
	Rules *queue.Rules
	// The group may read the offsets from LogStart to below LogEnd.
	LogStart, LogEnd int64
	Gaps             record.Gaps // the gaps of the log, as of the last load
	LogErr           error       // the leadership has ended, and the offsets are unknown
	MemoryExceeded   bool        // the share-partition has reached its limit of the broker's memory
	AwaitsDownload   bool        // the next records are still being downloaded from tiered storage
}

// Effects is what the caller must do after an event. F identifies a fetch, and A the acknowledgements of one request.
type Effects[F comparable, A any] struct {
	// TickAt asks for a call of Tick at this time or before, unless it is queue.Never. It does not cancel the TickAt of a
	// previous event: the caller keeps the lowest of these times until it calls Tick.
	TickAt       time.Duration
	MemoryChange int64 // of the delivery states, in bytes
	Closed       error // the share-partition has just closed for this reason

	// WakeOne is the one waiting fetch whose turn it is to get records, or the zero value. After its attempt, that fetch must call
	// Await or Leave.
	WakeOne F
	// RetryAll has other waiting fetches that must try again, for example after a close. The slice is valid until the next event.
	RetryAll []F
	// Acks has the acknowledgements that have ended. The result of all of them is AckErr.
	Acks   []A
	AckErr error

	Request          Request[A] // a request to send to the share coordinator, unless its Op is OpNone
	WriteDeadLetters bool       // start a writer, which calls NextDeadLetters until it gets none

	// The caller prints a warning for each of these.
	LoadFailure, WriteFailure error
	Lost                      int64             // records that the log has deleted before they were done
	Limit                     sharestatus.Limit // a limit that keeps new records from being delivered
}

// TakeEffects moves the effects of the last event to e. Call it after each event.
func (m *Machine[F, A]) TakeEffects(e *Effects[F, A]) {
	*e = m.effects
	m.effects = Effects[F, A]{TickAt: queue.Never}
}

func (e *Effects[F, A]) tickAt(at time.Duration) { e.TickAt = min(e.TickAt, at) }

// respond gives acknowledgements their result. All calls within one event must pass the same err.
func (e *Effects[F, A]) respond(acks []A, err error) {
	if len(acks) == 0 {
		return
	}
	e.Acks = append(acks, e.Acks...) // usually e.Acks is still empty, so this copies nothing
	e.AckErr = err
}

func (m *Machine[F, A]) setBytes(n int64) {
	m.effects.MemoryChange += n - m.bytes
	m.bytes = n
}
