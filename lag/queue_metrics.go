package lag

import (
	"context"
	"strconv"
	"sync"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
)

// QueueMetrics writes the lag of the share groups that this broker coordinates.
type QueueMetrics struct {
	Reporter *QueueReporter

	mu   sync.Mutex
	last map[queuePartition]int64 // the lags that are known
}

type queuePartition struct {
	group string
	protocol.TopicPartition
}

// Begin is like [Metrics.Begin].
func (m *QueueMetrics) Begin() (write func(*metrics.Writer)) {
	found := make(chan []Queue, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		found <- m.complete(m.Reporter.Queues(ctx))
	}()
	return func(w *metrics.Writer) { writeQueueMetrics(w, <-found) }
}

// complete replaces unknown lags by the latest known ones, so that a slow broker does not lower a sum.
func (m *QueueMetrics) complete(queues []Queue) []Queue {
	m.mu.Lock()
	defer m.mu.Unlock()
	known := map[queuePartition]int64{}
	for _, q := range queues {
		for i := range q.Lags {
			l := &q.Lags[i]
			key := queuePartition{q.Group, l.TopicPartition}
			if last, seen := m.last[key]; seen && l.Lag == Unknown {
				l.Lag = last
			}
			if l.Lag != Unknown {
				known[key] = l.Lag
			}
		}
	}
	m.last = known
	return queues
}

func writeQueueMetrics(w *metrics.Writer, queues []Queue) {
	if len(queues) == 0 {
		return
	}
	w.Family("gracchus_share_workers", metrics.GaugeKind, "Members of the share group.")
	for _, q := range queues {
		w.Int(int64(q.Workers), "group", q.Group)
	}
	const help = "Records that the share group is not done with."
	if w.WantsPartitions() {
		w.Family("gracchus_share_lag", metrics.GaugeKind, help)
		for _, q := range queues {
			for _, l := range q.Lags {
				if l.Lag != Unknown {
					w.Int(l.Lag, "group", q.Group, "partition", strconv.Itoa(int(l.Partition)), "topic", l.Topic)
				}
			}
		}
	}
	w.Family("gracchus_share_lag_sum", metrics.GaugeKind, help+" The sum of all partitions of the topic.")
	for _, q := range queues {
		writeSums(w, "group", q.Lags, func(l *Lag) int64 { return l.Lag })
	}
}
