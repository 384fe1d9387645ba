package lag

import (
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
)

// If a broker does not respond in time, the latest lag counts. Without one, there is no series.
func TestQueueMetricsWithoutResponse(t *testing.T) {
	queues := func(lags ...int64) []Queue {
		q := Queue{Group: "g", Workers: 2}
		for partition, lag := range lags {
			q.Lags = append(q.Lags, Lag{Group: "g", TopicPartition: protocol.TopicPartition{Topic: "t", Partition: int32(partition)}, Lag: lag})
		}
		return []Queue{q}
	}
	var m QueueMetrics
	m.complete(queues(7, Unknown, 9))
	var out strings.Builder
	w := metrics.NewWriter(&out)
	writeQueueMetrics(w, m.complete(queues(Unknown, Unknown, 1)))
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for line := range strings.Lines(out.String()) {
		if !strings.HasPrefix(line, "#") {
			got.WriteString(line)
		}
	}
	const want = `gracchus_share_workers{group="g"} 2
gracchus_share_lag{group="g",partition="0",topic="t"} 7
gracchus_share_lag{group="g",partition="2",topic="t"} 1
gracchus_share_lag_sum{group="g",topic="t"} 8
`
	if got.String() != want {
		t.Errorf("got\n%s\nwant\n%s", &got, want)
	}
}
