package txn

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol"
)

// markerRetry is how long a marker that could not be written waits for the next attempt.
const markerRetry = 100 * time.Millisecond

// markerSender writes the markers that end transactions (phase two). It sends them to the leaders
// of the partitions, and repeats that until each marker is written or its partition was deleted.
//
// Until its marker is written, each partition of a transaction is in one of three places: in the
// queue of a broker, in the request that is being sent to that broker, or in retries.
//
// Concurrency: mu guards the fields below it. No callback runs while mu is held, but goroutines are
// started: one for each queue, and one while there are retries.
type markerSender struct {
	view         *cluster.View
	sender       coordinator.Sender
	partitionsOf func(ctx context.Context, topic string) (int32, error)
	timeout      time.Duration
	logger       *slog.Logger
	refusals     loglimit.Limit // log lines about markers that could not be written

	ctx        context.Context
	cancel     context.CancelFunc
	background sync.WaitGroup

	mu       sync.Mutex
	pending  map[*pendingCompleteTxn]struct{}
	queues   map[int32]*markerQueue
	retries  map[*pendingCompleteTxn][]protocol.TopicPartition
	retrying bool
}

// pendingCompleteTxn is a transaction whose markers are being written. Kafka has the same name.
type pendingCompleteTxn struct {
	entry *txnEntry
	*preparedTransaction
	coordinatorEpoch int32
	partitionsLeft   int  // the number of partitions without a marker
	done             bool // removed: complete, or no longer coordinated here
}

func newMarkerSender(cfg Config, view *cluster.View, sender coordinator.Sender) *markerSender {
	m := &markerSender{
		view: view, sender: sender, partitionsOf: cfg.PartitionsOf, timeout: cfg.RequestTimeout, logger: cfg.Logger,
		pending: map[*pendingCompleteTxn]struct{}{}, queues: map[int32]*markerQueue{}, retries: map[*pendingCompleteTxn][]protocol.TopicPartition{},
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

// add begins to write the markers of a transaction, unless the leadership has ended.
func (m *markerSender) add(e *txnEntry, d *preparedTransaction) {
	t := &pendingCompleteTxn{entry: e, preparedTransaction: d, coordinatorEpoch: e.Partition.Epoch, partitionsLeft: len(d.partitions)}
	m.mu.Lock()
	if e.Partition.Resigned() || m.ctx.Err() != nil {
		m.mu.Unlock()
		return
	}
	m.pending[t] = struct{}{}
	if m.finishIfDone(t) {
		m.background.Go(func() { markersWritten(e) }) // this may be a callback of the log
	}
	m.route(t, d.partitions)
	m.mu.Unlock()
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

// stop returns when all goroutines have ended.
func (m *markerSender) stop() {
	m.mu.Lock()
	m.cancel() // with mu held, so that add starts no goroutine afterwards
	m.mu.Unlock()
	m.background.Wait()
}

func (m *markerSender) count() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.pending)
}

// finish removes a transaction. mu is held.
func (m *markerSender) finish(t *pendingCompleteTxn) {
	t.done = true
	delete(m.pending, t)
	delete(m.retries, t)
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

// route adds partitions of a transaction to the queues of their leaders. mu is held.
func (m *markerSender) route(t *pendingCompleteTxn, partitions []protocol.TopicPartition) {
	if t.done {
		return
	}
	view := m.view.Snapshot()
	for _, tp := range partitions {
		if p, known := view.Partition(tp); known && p.Leader >= 0 {
			m.queue(p.Leader).add(t, tp)
		} else {
			m.retry(t, tp)
		}
	}
}

// retry tries a partition again later. mu is held.
func (m *markerSender) retry(t *pendingCompleteTxn, tp protocol.TopicPartition) {
	if t.done {
		return
	}
	m.retries[t] = append(m.retries[t], tp)
	if !m.retrying && m.ctx.Err() == nil {
		m.retrying = true
		m.background.Go(m.retryLoop)
	}
}

func (m *markerSender) retryLoop() {
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-time.After(markerRetry):
		}
		if !m.retryAll() {
			return
		}
	}
}

// retryAll adds all retries to the queues of the partitions' current leaders. It returns false if
// there were no retries.
func (m *markerSender) retryAll() bool {
	gone := m.countUnknownTopics()
	m.mu.Lock()
	if len(m.retries) == 0 {
		m.retrying = false
		m.mu.Unlock()
		return false
	}
	later := m.retries
	m.retries = map[*pendingCompleteTxn][]protocol.TopicPartition{}
	var done []*pendingCompleteTxn
	for t, partitions := range later {
		there := partitions[:0]
		for _, tp := range partitions {
			if n, asked := gone[tp.Topic]; asked && tp.Partition >= n {
				t.partitionsLeft--
			} else {
				there = append(there, tp)
			}
		}
		if m.finishIfDone(t) {
			done = append(done, t)
		}
		m.route(t, there)
	}
	m.mu.Unlock()
	for _, t := range done {
		markersWritten(t.entry)
	}
	return true
}

// countUnknownTopics reads the number of partitions of topics that the view does not know. Such a
// topic was deleted, or this broker has just started and was not told of it yet. In the second
// case the marker is still needed: without it, read_committed consumers would wait for ever.
func (m *markerSender) countUnknownTopics() map[string]int32 {
	unknown := map[string]int32{}
	view := m.view.Snapshot()
	m.mu.Lock()
	for _, partitions := range m.retries {
		for _, tp := range partitions {
			if _, known := view.Partition(tp); !known {
				unknown[tp.Topic] = 0
			}
		}
	}
	m.mu.Unlock()
	for topic := range unknown {
		n, err := m.partitionsOf(m.ctx, topic)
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
	if m.ctx.Err() == nil && m.refusals.Allow() {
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
