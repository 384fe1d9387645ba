package lag

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
)

// Metrics writes the lag of the groups that this broker coordinates, with the names of the program
// kafka_exporter. If a leader does not respond in time, its latest response counts.
type Metrics struct {
	Reporter *Reporter

	ends poll[protocol.TopicPartition, int64]

	mu      sync.Mutex
	history history
}

// Begin asks the leaders for the ends of their partitions. It does not wait for them. The caller writes
// other metrics meanwhile, and then calls write once.
func (m *Metrics) Begin() (write func(*metrics.Writer)) {
	var s scrape
	found := make(chan struct{})
	go func() {
		lags, partitions := m.Reporter.committed()
		s = m.complete(lags, m.ends.ask(slices.Collect(maps.Keys(partitions)), m.Reporter.askEnds))
		close(found)
	}()
	return func(w *metrics.Writer) {
		<-found
		s.write(w)
	}
}

// askEnds is the sender of a poll for the high watermarks of partitions.
func (r *Reporter) askEnds(partitions []protocol.TopicPartition, respond offsetResponse) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	wait := r.ask(ctx, replica.Latest, partitions, respond)
	go func() { // it ends with the connections to other brokers at the latest
		wait()
		cancel()
	}()
}

// scrape is the lags of consumer groups at one scrape.
type scrape struct {
	lags   []Lag
	delays []time.Duration // of each lag
	gaps   gaps
}

// complete adds the ends of their partitions to the lags.
func (m *Metrics) complete(lags []Lag, ends map[protocol.TopicPartition]answer[int64]) scrape {
	s := scrape{lags: lags}
	for i := range lags {
		end, known := ends[lags[i].TopicPartition]
		s.gaps.count(known, end.stale)
		if known {
			lags[i].setEnd(end.value)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.history == nil {
		m.history = history{}
	}
	s.delays = m.history.delays(time.Now(), lags, ends)
	return s
}

// gaps counts the lags that a scrape could not bring up to date.
type gaps struct{ missing, stale int64 }

func (g *gaps) count(known, stale bool) {
	switch {
	case !known:
		g.missing++
	case stale:
		g.stale++
	}
}

func (s *scrape) write(w *metrics.Writer) {
	w.Gauge("gracchus_consumergroup_lags_missing",
		"Committed offsets without a lag, because no leader has ever reported the end of their partition.", s.gaps.missing)
	w.Gauge("gracchus_consumergroup_lags_stale",
		"Lags from an earlier end of their partition, because no leader has responded in time.", s.gaps.stale)
	type series struct {
		name, help string
		value      func(*Lag) int64
	}
	for _, one := range []series{
		{"kafka_consumergroup_current_offset", "Committed offset of the group.", func(l *Lag) int64 { return l.Committed }},
		{"kafka_consumergroup_lag", "Records between the committed offset of the group and the end of the partition.", func(l *Lag) int64 { return l.Lag }},
	} {
		if w.WantsPartitions() {
			w.Family(one.name, metrics.GaugeKind, one.help)
			for i := range s.lags {
				if l := &s.lags[i]; one.value(l) != Unknown {
					l.write(w, one.value(l))
				}
			}
		}
		w.Family(one.name+"_sum", metrics.GaugeKind, one.help+" The sum of all partitions of the topic.")
		writeSums(w, "consumergroup", s.lags, one.value)
	}
	if !w.WantsPartitions() {
		return
	}
	w.Family("kafka_consumer_lag_millis", metrics.GaugeKind, "About how long the next record has waited for the group. It is 0 if the group has read all.")
	for i := range s.lags {
		if l := &s.lags[i]; l.Lag != Unknown {
			l.write(w, s.delays[i].Milliseconds())
		}
	}
}

// write writes a sample of the group and partition. To keep the labels for all families would take three times the
// memory of the lags.
func (l *Lag) write(w *metrics.Writer, value int64) {
	w.Int(value, "consumergroup", l.Group, "partition", strconv.Itoa(int(l.Partition)), "topic", l.Topic)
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
