package lag

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

// patience is how long the metrics wait for the leaders of other partitions.
const patience = 100 * time.Millisecond

// Metrics writes the lag of the groups that this broker coordinates, with the names of the program
// kafka_exporter.
type Metrics struct {
	Reporter *Reporter

	mu      sync.Mutex
	history history
}

// Begin asks the leaders for the ends of their partitions. It does not wait for them. The caller writes
// other metrics meanwhile, and then calls write once.
func (m *Metrics) Begin() (write func(*metrics.Writer)) {
	var lags []Lag
	var delays []time.Duration
	found := make(chan struct{})
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		lags = m.Reporter.Report(ctx)
		delays = m.complete(lags)
		close(found)
	}()
	return func(w *metrics.Writer) {
		<-found
		writeMetrics(w, lags, delays)
	}
}

// complete adds to the lags what earlier calls have seen, see [history.complete].
func (m *Metrics) complete(lags []Lag) []time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.history == nil {
		m.history = history{}
	}
	return m.history.complete(time.Now(), lags)
}

func writeMetrics(w *metrics.Writer, lags []Lag, delays []time.Duration) {
	var labels []metrics.Labels // of the series of partitions
	if w.WantsPartitions() {
		labels = make([]metrics.Labels, len(lags))
		for i := range lags {
			l := &lags[i]
			labels[i] = metrics.NewLabels("consumergroup", l.Group, "partition", strconv.Itoa(int(l.Partition)), "topic", l.Topic)
		}
	}
	type series struct {
		name, help string
		value      func(*Lag) int64
	}
	for _, s := range []series{
		{"kafka_consumergroup_current_offset", "Committed offset of the group.", func(l *Lag) int64 { return l.Committed }},
		{"kafka_consumergroup_lag", "Records between the committed offset of the group and the end of the partition.", func(l *Lag) int64 { return l.Lag }},
	} {
		if w.WantsPartitions() {
			w.Family(s.name, metrics.GaugeKind, s.help)
			for i := range lags {
				if l := &lags[i]; s.value(l) != Unknown {
					w.IntOf(s.value(l), labels[i])
				}
			}
		}
		w.Family(s.name+"_sum", metrics.GaugeKind, s.help+" The sum of all partitions of the topic.")
		writeSums(w, "consumergroup", lags, s.value)
	}
	if !w.WantsPartitions() {
		return
	}
	w.Family("kafka_consumer_lag_millis", metrics.GaugeKind, "About how long the next record has waited for the group. It is 0 if the group has read all.")
	for i := range lags {
		if l := &lags[i]; l.Lag != Unknown {
			w.IntOf(delays[i].Milliseconds(), labels[i])
		}
	}
}

// writeSums writes the sum of the known values for each group and topic. lags is sorted by these.
func writeSums(w *metrics.Writer, groupLabel string, lags []Lag, value func(*Lag) int64) {
	for i := 0; i < len(lags); {
		first := &lags[i]
		sum, known := int64(0), false
		for ; i < len(lags) && lags[i].Group == first.Group && lags[i].Topic == first.Topic; i++ {
			if n := value(&lags[i]); n != Unknown {
				sum, known = sum+n, true
			}
		}
		if known {
			w.Int(sum, groupLabel, first.Group, "topic", first.Topic)
		}
	}
}
