package txn

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

// markerSender writes the markers that end transactions (phase two). It sends them to the leaders
// of the partitions, and repeats that until each marker is written or its partition was deleted.
//
// Until its marker is written, each partition of a transaction is in one of three places: in the
// queue of a broker, in the request that is being sent to that broker, or in retries.
//
// A request occupies its connection until all its markers are replicated. Each leader can therefore get several connections
// (Config.Connections), so that later markers need not wait.
//
// Concurrency: a marker that succeeds is counted in its transaction with atomic operations. Only a marker that fails needs mu,
// which guards the fields below it. No callback runs while mu is held.
type markerSender struct {
	view            *cluster.View
	sender          peer.Sender
	countPartitions func(ctx context.Context, topic string) (int32, error)
	timeout         time.Duration
	logger          *slog.Logger
	refusals        loglimit.Limit // limits the log lines about markers that could not be written

	tasks   async.Group
	batcher peer.Batcher[marker] // has the queue of each broker, and sends its markers in batches
	pending sync.Map             // its keys are the *pendingCompleteTxn that are not done

	mu       sync.Mutex
	retries  []marker
	retrying bool // the one goroutine of retryLoop is running
}

// pendingCompleteTxn is a transaction whose markers are being written. Kafka has the same name.
type pendingCompleteTxn struct {
	entry            *txnEntry // the transactional id
	*logValue                  // the state of the transaction in the transaction log, with its partitions
	coordinatorEpoch int32
	partitionsLeft   atomic.Int64 // the number of partitions without a marker
	done             atomic.Bool  // the transaction is complete, or is no longer coordinated here
}

func newMarkerSender(cfg Config, view *cluster.View, sender peer.Sender) *markerSender {
	m := &markerSender{
		view:            view,
		sender:          sender,
		countPartitions: cfg.PartitionsOf,
		timeout:         cfg.RequestTimeout,
		logger:          cfg.Logger,
	}
	m.batcher = peer.Batcher[marker]{
		Tasks:       &m.tasks,
		Purpose:     peer.ForMarkers,
		Connections: cfg.Connections,
		Take:        takeMarkers,
		Send:        m.send,
	}
	return m
}

// add begins to write the markers of a transaction, unless this broker is no longer its coordinator.
func (m *markerSender) add(e *txnEntry, value *logValue) {
	statePartition := e.Partition // the id's partition of __transaction_state
	t := &pendingCompleteTxn{entry: e, logValue: value, coordinatorEpoch: statePartition.Epoch}
	if statePartition.Resigned() || m.tasks.Stopped() {
		return
	}
	if len(value.partitions) == 0 {
		// There is no marker to write. markersWritten appends to the transaction log, so it needs its own goroutine: the caller
		// may be a callback of that log, and such a callback must not append.
		m.tasks.Go(func(context.Context) { markersWritten(e) })
		return
	}
	t.partitionsLeft.Store(int64(len(value.partitions)))
	m.pending.Store(t, nil)
	// Check again. If the coordinator has resigned just before the Store, m.drop has not seen t, and nothing else would remove t.
	if statePartition.Resigned() {
		m.forget(t)
		return
	}
	markers := make([]marker, len(value.partitions))
	for i, tp := range value.partitions {
		markers[i] = marker{t, tp}
	}
	m.route(markers)
}

// drop forgets the transactions of a partition of the transaction log that this broker no longer leads. The next coordinator writes
// their markers again.
func (m *markerSender) drop(statePartition *partition) {
	for key := range m.pending.Range {
		t := key.(*pendingCompleteTxn)
		if t.entry.Partition == statePartition {
			m.forget(t)
		}
	}
}

// forget removes a transaction. It returns false if that had been done before.
func (m *markerSender) forget(t *pendingCompleteTxn) bool {
	m.pending.Delete(t)
	return !t.done.Swap(true)
}

// partitionDone counts a partition that needs no marker any more. After the last one, it completes the transaction.
func (m *markerSender) partitionDone(t *pendingCompleteTxn) {
	left := t.partitionsLeft.Add(-1)
	if left > 0 {
		return
	}
	removed := m.forget(t) // false if m.drop has already removed t
	if !removed {
		return
	}
	markersWritten(t.entry)
}

// markersWritten tells the transaction's state machine that all markers are written, so that it completes the transaction.
func markersWritten(e *txnEntry) {
	var fx effects
	t, now := e.Begin()
	t.markersWritten(now, &fx)
	e.End(&fx)
}

// route adds markers to the queues of their partitions' leaders.
func (m *markerSender) route(markers []marker) {
	view := m.view.Snapshot()
	byLeader := map[int32][]marker{}
	for _, mk := range markers {
		if p, known := view.Partition(mk.tp); known && p.Leader >= 0 {
			byLeader[p.Leader] = append(byLeader[p.Leader], mk)
		} else {
			m.retry(mk.txn, mk.tp) // no leader is known
		}
	}
	for leader, list := range byLeader {
		m.batcher.Add(leader, list...)
	}
}

func (m *markerSender) warn(message string, args ...any) {
	if !m.tasks.Stopped() && m.refusals.Allow() {
		m.logger.Warn(message, args...)
	}
}

func (m *markerSender) logSuppressed() {
	if n := m.refusals.Suppressed(); n > 0 {
		m.logger.Warn("some transaction markers could not be written at the first attempt", "times", n)
	}
}
