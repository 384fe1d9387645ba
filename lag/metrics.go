package lag

import (
	"context"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica"
)

// Metrics writes the lag of the groups that this broker coordinates, under the metric names of kafka_exporter. A lag needs the
// end of its partition, so each scrape asks the partitions' leaders. If a leader does not respond in time, its previous response
// is used.
type Metrics struct {
	Reporter *Reporter

	// endPoll asks the leaders for the ends of partitions, and remembers their latest responses.
	endPoll poll[protocol.TopicPartition, int64]
	// Each scrape copies all committed offsets. spare is nil or the last scrape's copy, whose memory the next scrape reuses.
	// Allocating a copy for each scrape would trigger the garbage collector, which delays requests.
	spare atomic.Pointer[committed]

	mu        sync.Mutex   // guards histories
	histories endHistories // which end each partition had at which time, to estimate how long a record has waited
}

// Begin starts to ask the leaders for the ends of their partitions, and returns at once. The caller writes
// other metrics meanwhile, and then calls the returned function once.
func (m *Metrics) Begin() (write func(*metrics.Writer)) {
	c := m.spare.Swap(nil)
	if c == nil {
		c = &committed{}
	}
	found := make(chan *scrape, 1)
	go func() {
		c.read(m.Reporter.Groups.AllOffsets())
		answers := m.endPoll.ask(c.topicPartitions(), m.Reporter.askEnds)
		found <- m.newScrape(c, answers)
	}()
	return func(w *metrics.Writer) {
		s := <-found
		s.write(w)
		m.spare.Store(c)
	}
}

// askEnds requests the high watermarks of partitions, and does not wait for other brokers. It calls respond once for each
// partition, at once or later.
func (r *Reporter) askEnds(partitions []protocol.TopicPartition, respond offsetResponse) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	wait := r.ask(ctx, replica.Latest, partitions, respond)
	go func() { // ends at the latest when the connections to other brokers close
		wait()
		cancel()
	}()
}

// scrape has the data from which the lags of one scrape are computed.
type scrape struct {
	committed *committed
	problems  lagProblems
	at        time.Time
	// These have an element for each partition of committed.
	ends      []int64      // the partition's end, or Unknown
	histories []endHistory // the partition's earlier ends, with their times
}

// newScrape combines the committed offsets in c with the ends that the leaders have reported. It also adds those ends to
// m.histories.
func (m *Metrics) newScrape(c *committed, answers map[protocol.TopicPartition]answer[int64]) *scrape {
	s := &scrape{committed: c, at: time.Now(), ends: make([]int64, len(c.partitions))}
	for i, p := range c.partitions {
		end, known := answers[p.TopicPartition]
		s.problems.count(p.readers, known, end.stale) // each group that reads the partition has one lag in it
		s.ends[i] = Unknown
		if known {
			s.ends[i] = end.value
		}
	}
	c.gaps = m.Reporter.gapsForScrape(c.lagging(s.ends), answers)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.histories == nil {
		m.histories = endHistories{}
	}
	s.histories = m.histories.update(c.partitions, answers)
	return s
}

// gapsForScrape is Gaps, but does not wait for a leader whose end is late already.
func (r *Reporter) gapsForScrape(
	partitions []protocol.TopicPartition, ends map[protocol.TopicPartition]answer[int64],
) map[protocol.TopicPartition]record.Gaps {
	return r.gaps(context.Background(), partitions, func(tp protocol.TopicPartition) bool { return !ends[tp].stale })
}

// lagProblems counts the lags that a scrape could not bring up to date.
type lagProblems struct{ missing, stale int64 }

// count counts the lags in one partition: as missing if its end is not known, and as stale if its end is from an earlier scrape.
func (p *lagProblems) count(lags int64, known, stale bool) {
	switch {
	case !known:
		p.missing += lags
	case stale:
		p.stale += lags
	}
}

func (s *scrape) write(w *metrics.Writer) {
	w.Gauge("gracchus_consumergroup_lags_missing",
		"Committed offsets without a lag, because no leader has ever reported the end of their partition.", s.problems.missing)
	w.Gauge("gracchus_consumergroup_lags_stale",
		"Lags from an earlier end of their partition, because no leader has responded in time.", s.problems.stale)
	lags := s.committed.lags(s.ends)
	type series struct {
		name, help string
		value      func(Lag) int64
	}
	all := []series{
		{
			name:  "kafka_consumergroup_current_offset",
			help:  "Committed offset of the group.",
			value: func(l Lag) int64 { return l.Committed },
		},
		{
			name:  "kafka_consumergroup_lag",
			help:  "Records between the committed offset of the group and the end of the partition.",
			value: func(l Lag) int64 { return l.Lag },
		},
	}
	for _, one := range all {
		if w.WantsPartitions() { // false if the reader of the metrics wants only totals
			w.Family(one.name, metrics.GaugeKind, one.help)
			for partition, l := range lags {
				if one.value(l) != Unknown {
					s.writeSample(w, l.Group, partition, one.value(l))
				}
			}
		}
		w.Family(one.name+"_sum", metrics.GaugeKind, one.help+" The sum of all partitions of the topic.")
		writeSums(w, "consumergroup", lags, one.value)
	}
	if !w.WantsPartitions() {
		return
	}
	w.Family("kafka_consumer_lag_millis", metrics.GaugeKind, "About how long the next record has waited for the group. "+
		"It is 0 if the group has read all.")
	for partition, l := range lags {
		if l.Lag != Unknown {
			s.writeSample(w, l.Group, partition, s.histories[partition].delay(s.at, s.afterGap(l)).Milliseconds())
		}
	}
}

// afterGap moves a committed offset out of a gap, to the record that the group reads next.
func (s *scrape) afterGap(l Lag) Lag {
	l.Committed = s.committed.gaps[l.TopicPartition].Skip(l.Committed)
	return l
}

// writeSample writes a sample of a group, and of the partition with that index.
func (s *scrape) writeSample(w *metrics.Writer, group string, partition int, value int64) {
	p := &s.committed.partitions[partition]
	w.Int(value, "consumergroup", group, "partition", p.label, "topic", p.Topic)
}

// writeSums writes the sum of the known values for each group and topic. lags must be sorted by group and topic.
func writeSums(w *metrics.Writer, groupLabel string, lags iter.Seq2[int, Lag], value func(Lag) int64) {
	var first Lag // the first lag in the current sum
	var sum int64
	inSum := false // first and sum describe a sum that is not written yet
	for _, l := range lags {
		if value(l) == Unknown {
			continue
		}
		if inSum && (l.Group != first.Group || l.Topic != first.Topic) {
			w.Int(sum, groupLabel, first.Group, "topic", first.Topic)
			inSum = false
		}
		if !inSum {
			first = l
			sum = 0
			inSum = true
		}
		sum += value(l)
	}
	if inSum {
		w.Int(sum, groupLabel, first.Group, "topic", first.Topic)
	}
}
