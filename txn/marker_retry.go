package txn

import (
	"context"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// A commit or abort marker that could not be written is sent again, until it is written or its partition was deleted.

// markerRetry is how long a marker that could not be written waits for the next attempt. New metadata ends the wait early.
const markerRetry = 100 * time.Millisecond

func (m *markerSender) retry(t *pendingCompleteTxn, tp protocol.TopicPartition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.retries = append(m.retries, marker{t, tp})
	if !m.retrying {
		m.retrying = m.tasks.Go(m.retryLoop) // false if the sender has stopped
	}
}

func (m *markerSender) retryLoop(ctx context.Context) {
	for {
		if err := m.view.Snapshot().Sleep(ctx, markerRetry); err != nil {
			return
		}
		if more := m.retryAll(ctx); !more {
			return
		}
	}
}

// retryAll adds all retries to the queues of the partitions' current leaders. It returns false if
// there were no retries; retryLoop then ends, and the next call of retry starts it again.
func (m *markerSender) retryAll(ctx context.Context) bool {
	m.mu.Lock()
	retries := m.retries
	m.retries = nil
	m.retrying = len(retries) > 0
	m.mu.Unlock()
	if len(retries) == 0 {
		return false
	}
	retries = slices.DeleteFunc(retries, func(mk marker) bool { return mk.txn.done.Load() })
	partitionCounts := m.countPartitionsOfUnknownTopics(ctx, retries)
	var again []marker
	for _, mk := range retries {
		if n, counted := partitionCounts[mk.tp.Topic]; counted && mk.tp.Partition >= n { // the partition was deleted
			m.partitionDone(mk.txn)
		} else {
			again = append(again, mk)
		}
	}
	m.route(again)
	return true
}

// countPartitionsOfUnknownTopics reads the number of partitions of topics that the cached metadata lacks. Such a
// topic was deleted, or this broker has just started and was not told of it yet. In the second
// case the marker is still needed: without it, read_committed consumers would wait for ever.
// A deleted topic has the count 0. A topic whose count cannot be read is not in the result.
func (m *markerSender) countPartitionsOfUnknownTopics(ctx context.Context, markers []marker) map[string]int32 {
	unknown := map[string]bool{}
	view := m.view.Snapshot()
	for _, mk := range markers {
		if _, known := view.Partition(mk.tp); !known {
			unknown[mk.tp.Topic] = true
		}
	}
	counts := map[string]int32{}
	for topic := range unknown {
		n, err := m.countPartitions(ctx, topic)
		if err != nil {
			m.warn("cannot find out whether a topic with an open transaction exists", "topic", topic, "err", err)
			continue
		}
		counts[topic] = n
	}
	return counts
}
