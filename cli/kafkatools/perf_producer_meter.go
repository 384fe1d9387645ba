package kafkatools

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// producerMeter prints the figures of kafka-producer-perf-test. total counts from the start, window from the last printed line, and
// steady from the end of the warm-up.
type producerMeter struct {
	call     *call
	interval time.Duration
	warmup   int64 // the number of records before the steady state; 0 if there is no warm-up

	mu                    sync.Mutex
	total, window, steady writes
}

func newProducerMeter(c *call, records int64) (*producerMeter, error) {
	interval, err := reportingInterval(c)
	if err != nil {
		return nil, err
	}
	warmup, err := c.number("warmup-records", 0)
	if err != nil {
		return nil, err
	}
	if warmup >= records {
		return nil, errors.New("--warmup-records must be less than --num-records")
	}
	return &producerMeter{call: c, interval: interval, warmup: warmup}, nil
}

func (m *producerMeter) start() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.warmup > 0 {
		m.call.printf("Warmup first %d records. Steady state results will print after the complete test summary.\n", m.warmup)
	}
	m.total = newWrites(time.Now())
	m.window = newWrites(time.Now())
}

func (m *producerMeter) add(r *kgo.Record, latency time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	if m.warmup > 0 && m.total.records >= m.warmup {
		if m.steady.records == 0 {
			m.steady = newWrites(now.Add(-latency))
		}
		m.steady.add(r, latency)
	}
	m.total.add(r, latency)
	m.window.add(r, latency)
	if elapsed := now.Sub(m.window.since); elapsed >= m.interval {
		records, megabytes := m.window.rates(elapsed)
		m.call.printf("%d records sent, %.1f records/sec (%.2f MB/sec), %.1f ms avg latency, %.1f ms max latency.\n",
			m.window.records, records, megabytes, m.window.meanLatency(), float64(m.window.percentile(1)))
		m.window = newWrites(now)
	}
}

func (m *producerMeter) printTotals() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.printTotal("records", &m.total)
	if m.steady.records > 0 {
		m.printTotal("steady state records", &m.steady)
	}
}

func (m *producerMeter) printTotal(what string, w *writes) {
	records, megabytes := w.rates(time.Since(w.since))
	m.call.printf("%d %s sent, %f records/sec (%.2f MB/sec), %.2f ms avg latency, %.2f ms max latency, ",
		w.records, what, records, megabytes, w.meanLatency(), float64(w.percentile(1)))
	m.call.printf("%d ms 50th, %d ms 95th, %d ms 99th, %d ms 99.9th.\n",
		w.percentile(0.5), w.percentile(0.95), w.percentile(0.99), w.percentile(0.999))
}

// writes counts written records and their latencies.
type writes struct {
	traffic
	latencies map[int64]int64 // the number of records for each latency, in whole milliseconds as in Kafka
}

func newWrites(since time.Time) writes {
	return writes{traffic: traffic{since: since}, latencies: map[int64]int64{}}
}

func (w *writes) add(r *kgo.Record, latency time.Duration) {
	w.traffic.add(len(r.Value))
	w.latencies[latency.Round(time.Millisecond).Milliseconds()]++
}

func (w *writes) meanLatency() float64 {
	var sum int64
	for ms, records := range w.latencies {
		sum += ms * records
	}
	return float64(sum) / float64(max(w.records, 1))
}

// percentile returns the latency that follows this share of the sorted latencies. For the share 1 it returns the highest.
func (w *writes) percentile(share float64) (ms int64) {
	skip := int64(share * float64(w.records))
	for _, ms = range slices.Sorted(maps.Keys(w.latencies)) {
		skip -= w.latencies[ms]
		if skip < 0 {
			break
		}
	}
	return ms
}
