package txn

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol"
)

// markerRetry is how long a marker that could not be written waits for the next attempt, unless the view changes.
const markerRetry = 100 * time.Millisecond

// markerSender writes the markers that end transactions (phase two). It sends them to the leaders
// of the partitions, and repeats that until each marker is written or its partition was deleted.
//
// Until its marker is written, each partition of a transaction is in one of three places: in the
// queue of a broker, in the request that is being sent to that broker, or in retries.
//
// Concurrency: mu guards the fields below it. It comes before the batcher's lock. No callback runs
// while mu is held. One goroutine runs while there are retries.
type markerSender struct {
	view         *cluster.View
	sender       peer.Sender
	partitionsOf func(ctx context.Context, topic string) (int32, error)
	timeout      time.Duration
	logger       *slog.Logger
	refusals     loglimit.Limit // log lines about markers that could not be written

	tasks   async.Group
	batcher peer.Batcher[marker]

	mu       sync.Mutex
	pending  map[*pendingCompleteTxn]struct{}
	retries  []marker
	retrying bool
}

// pendingCompleteTxn is a transaction whose markers are being written. Kafka has the same name.
type pendingCompleteTxn struct {
	entry *txnEntry
	*logValue
	coordinatorEpoch int32
	partitionsLeft   int  // the number of partitions without a marker
	done             bool // removed: complete, or no longer coordinated here
}

func newMarkerSender(cfg Config, view *cluster.View, sender peer.Sender) *markerSender {
	m := &markerSender{
		view: view, sender: sender, partitionsOf: cfg.PartitionsOf, timeout: cfg.RequestTimeout, logger: cfg.Logger,
		pending: map[*pendingCompleteTxn]struct{}{},
	}
	m.batcher = peer.Batcher[marker]{Tasks: &m.tasks, Purpose: peer.ForTransactions, Take: takeMarkers, Send: m.send}
	return m
}

// add begins to write the markers of a transaction, unless the leadership has ended.
func (m *markerSender) add(e *txnEntry, d *logValue) {
	t := &pendingCompleteTxn{entry: e, logValue: d, coordinatorEpoch: e.Partition.Epoch, partitionsLeft: len(d.partitions)}
	markers := make([]marker, len(d.partitions))
	for i, tp := range d.partitions {
		markers[i] = marker{t, tp}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if e.Partition.Resigned() || m.tasks.Stopped() {
		return
	}
	m.pending[t] = struct{}{}
	if m.finishIfDone(t) {
		m.tasks.Go(func(context.Context) { markersWritten(e) }) // this may be a callback of the log
	}
	m.route(markers)
}

// drop forgets the transactions of a leadership that has ended. The next coordinator writes their
// markers again.
func (m *markerSender) drop(p *partition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for t := range m.pending {
		if t.entry.Partition == p {
			m.finish(t)
		}
	}
}

// finish removes a transaction. mu is held.
func (m *markerSender) finish(t *pendingCompleteTxn) {
	t.done = true
	delete(m.pending, t)
}

// finishIfDone removes a transaction if all its markers are written, and reports whether it did.
// mu is held.
func (m *markerSender) finishIfDone(t *pendingCompleteTxn) bool {
	if t.done || t.partitionsLeft > 0 {
		return false
	}
	m.finish(t)
	return true
}

// route adds markers to the queues of their partitions' leaders. mu is held.
func (m *markerSender) route(markers []marker) {
	view := m.view.Snapshot()
	byLeader := map[int32][]marker{}
	for _, k := range markers {
		if p, known := view.Partition(k.tp); known && p.Leader >= 0 {
			byLeader[p.Leader] = append(byLeader[p.Leader], k)
		} else {
			m.retry(k.txn, k.tp)
		}
	}
	for leader, list := range byLeader {
		m.batcher.Add(leader, list...)
	}
}

// retry tries a partition again later. mu is held.
func (m *markerSender) retry(t *pendingCompleteTxn, tp protocol.TopicPartition) {
	if t.done {
		return
	}
	m.retries = append(m.retries, marker{t, tp})
	if !m.retrying {
		m.retrying = m.tasks.Go(m.retryLoop)
	}
}

func (m *markerSender) retryLoop(ctx context.Context) {
	for more := true; more; {
		more = m.view.Snapshot().Sleep(ctx, markerRetry) == nil && m.retryAll(ctx)
	}
}

// retryAll adds all retries to the queues of the partitions' current leaders. It returns false if
// there were no retries.
func (m *markerSender) retryAll(ctx context.Context) bool {
	gone := m.countUnknownTopics(ctx)
	m.mu.Lock()
	if len(m.retries) == 0 {
		m.retrying = false
		m.mu.Unlock()
		return false
	}
	var again []marker
	var done []*pendingCompleteTxn
	for _, k := range m.retries {
		if n, asked := gone[k.tp.Topic]; asked && k.tp.Partition >= n {
			k.txn.partitionsLeft--
		} else if !k.txn.done {
			again = append(again, k)
		}
		if m.finishIfDone(k.txn) {
			done = append(done, k.txn)
		}
	}
	m.retries = nil
	m.route(again)
	m.mu.Unlock()
	for _, t := range done {
		markersWritten(t.entry)
	}
	return true
}

// countUnknownTopics reads the number of partitions of topics that the view does not know. Such a
// topic was deleted, or this broker has just started and was not told of it yet. In the second
// case the marker is still needed: without it, read_committed consumers would wait for ever.
func (m *markerSender) countUnknownTopics(ctx context.Context) map[string]int32 {
	unknown := map[string]int32{}
	view := m.view.Snapshot()
	m.mu.Lock()
	for _, k := range m.retries {
		if _, known := view.Partition(k.tp); !known && !k.txn.done {
			unknown[k.tp.Topic] = 0
		}
	}
	m.mu.Unlock()
	for topic := range unknown {
		n, err := m.partitionsOf(ctx, topic)
		if err != nil {
			delete(unknown, topic)
			m.warn("cannot find out whether a topic with an open transaction exists", "topic", topic, "err", err)
			continue
		}
		unknown[topic] = n
	}
	return unknown
}

func (m *markerSender) warn(message string, args ...any) {
	if !m.tasks.Stopped() && m.refusals.Allow() {
		m.logger.Warn(message, args...)
	}
}

// markersWritten takes the step that follows when all markers of a transaction are written.
func markersWritten(e *txnEntry) {
	var fx effects
	t, now := e.Begin()
	t.markersWritten(now, &fx)
	e.End(&fx)
}

func (m *markerSender) logSuppressed() {
	if n := m.refusals.Suppressed(); n > 0 {
		m.logger.Warn("some transaction markers could not be written at the first attempt", "times", n)
	}
}
