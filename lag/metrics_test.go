package lag

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
)

// If a leader does not respond in time, its latest response counts. Without one, there is no lag.
func TestMetricsWithoutResponse(t *testing.T) { synctest.Test(t, metricsWithoutResponse) }

// metricsWithoutResponse needs a clock that stands still, because it expects delays of 0.
func metricsWithoutResponse(t *testing.T) {
	of := func(partition int32, committed, end int64) Lag {
		l := Lag{Group: "g", TopicPartition: protocol.TopicPartition{Topic: "t", Partition: partition}, Committed: committed, End: Unknown, Lag: Unknown}
		if end != Unknown {
			l.setEnd(end)
		}
		return l
	}
	m := Metrics{}
	m.complete([]Lag{of(0, 1, 10), of(1, 1, Unknown)})
	lags := []Lag{of(0, 3, Unknown), of(1, 3, Unknown), of(2, 3, 4)}
	delays := m.complete(lags)
	var out strings.Builder
	w := metrics.NewWriter(&out)
	writeMetrics(w, lags, delays)
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	var got []string
	for line := range strings.Lines(out.String()) {
		if !strings.HasPrefix(line, "#") {
			got = append(got, strings.TrimPrefix(line, "kafka_consumergroup_"))
		}
	}
	want := `current_offset{consumergroup="g",partition="0",topic="t"} 3
current_offset{consumergroup="g",partition="1",topic="t"} 3
current_offset{consumergroup="g",partition="2",topic="t"} 3
current_offset_sum{consumergroup="g",topic="t"} 9
lag{consumergroup="g",partition="0",topic="t"} 7
lag{consumergroup="g",partition="2",topic="t"} 1
lag_sum{consumergroup="g",topic="t"} 8
kafka_consumer_lag_millis{consumergroup="g",partition="0",topic="t"} 0
kafka_consumer_lag_millis{consumergroup="g",partition="2",topic="t"} 0
`
	if strings.Join(got, "") != want {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, ""), want)
	}
}
