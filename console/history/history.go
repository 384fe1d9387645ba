// Package history keeps one day of a broker's traffic, latency and lags, for the plots of the console.
//
// Every ten seconds, it takes a sample of counters that exist anyway. For the broker, and for each topic and group, a series of a
// fixed size keeps the points of three plots: the last 20 minutes, 2 hours and 24 hours.
//
// Topics without traffic have no series. 10,000 busy topics take about 15 MB. A group gets its series when its lag first changes,
// and a sample costs it nothing while the lag stays the same.
//
// # Words
//
//   - Samples are numbered from 0. History.sampleCount is the number of the next one.
//   - A quantity is one measured value, such as the bytes per second that arrive. A series has one or more.
//   - A [Span] is the period of a plot. For each quantity and span, a series has a ring buffer of 120 points (pointsPerSpan).
//   - A point is a value in 16 bits. A step is the time that it covers: 1, 6 or 72 samples (samplesPerStep).
//   - A slot is the running number of a point in its span. For example, the samples 12 to 17 form slot 2 of Hours. A ring buffer
//     keeps a slot at the index slot%pointsPerSpan.
package history

import (
	"context"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// Interval is the time between two samples.
const Interval = 10 * time.Second

// pointsPerSpan is the number of points in the plot of a span. In the longer spans, a point is the mean or the maximum of several
// samples.
const pointsPerSpan = 120

// Span is a period of time before now.
type Span int

// The spans. Later ones are longer and have longer steps.
const (
	Minutes Span = iota // 20 minutes in steps of 10 seconds
	Hours               // 2 hours in steps of a minute
	Day                 // 24 hours in steps of 12 minutes
	spanCount
)

// samplesPerStep has, for each span, the number of samples in one step.
var samplesPerStep = [spanCount]int{1, 6, 72}

// Length returns the length of a span.
func (s Span) Length() time.Duration {
	return time.Duration(pointsPerSpan*samplesPerStep[s]) * Interval
}

// Source has the functions that read a broker's counters. They are called one at a time.
type Source struct {
	// Topics calls yield with the bytes that clients have sent to each topic and fetched from it, as
	// running totals. It returns the running total of the records that clients have sent to all topics.
	Topics func(yield func(topic string, in, out int64)) (records int64)
	// Groups returns what has changed since its last call: the lags of groups that this broker coordinates, negative
	// if unknown, and the groups that it no longer coordinates. It gives up when ctx ends.
	Groups func(ctx context.Context) (lags map[string]int64, gone []string)
	// Queues returns, for each share group that this broker coordinates, the counts of its partitions added up, or nil if
	// they are unknown. It gives up when ctx ends. It is optional.
	Queues func(ctx context.Context) map[string]*sharestatus.Partition
	// Latency returns the median and the 99% quantile of the time that produce requests took since the
	// previous call, and the 99% quantile of the work for a fetch. They are negative if there was no such
	// request.
	Latency func() (produceP50, produceP99, fetchP99 time.Duration)
}

// The quantities of the broker as a whole.
const (
	BytesIn = iota
	BytesOut
	Records
	ProduceP50 // the median time of a produce request, in seconds
	ProduceP99 // the 99% quantile of that time
	FetchP99   // the 99% quantile of the time that the work for a fetch request takes, in seconds
	brokerQuantities
)

// These say for each quantity how a point combines several samples.
var (
	brokerAggregators = []aggregator{BytesIn: mean, BytesOut: mean, Records: mean, ProduceP50: highest, ProduceP99: highest, FetchP99: highest}
	topicAggregators  = []aggregator{BytesIn: mean, BytesOut: mean}
)

// The lags of the groups are read only in one of groupsEvery samples, because that costs more than reading the other counters.
const groupsEvery = 3

// History has the samples. It is safe for concurrent use.
type History struct {
	source  Source
	running async.Group

	mu           sync.Mutex
	sampleCount  int                             // the samples in the series so far, which is also the number of the next one
	sampledAt    time.Time                       // when the counters were last read
	times        [spanCount][pointsPerSpan]int64 // the time of each point, in ms since 1970
	broker       *series
	recordsTotal int64 // the latest running total of records from Source.Topics
	topics       map[string]*topic
	groups       map[string]*group
	queues       map[string]*queue
}

// New returns a history without samples.
func New(source Source) *History {
	return &History{
		source: source,
		broker: newSeries(unknownPoint, brokerAggregators...), // all points begin as unknown
		topics: map[string]*topic{},
		groups: map[string]*group{},
		queues: map[string]*queue{},
	}
}

// Start begins to take samples.
func (h *History) Start() { h.running.Go(h.run) }

// Stop ends the sampling, and waits for its end. The samples stay readable.
func (h *History) Stop() { h.running.Stop() }

func (h *History) run(ctx context.Context) {
	ticker := time.NewTicker(Interval)
	defer ticker.Stop()
	h.Sample(ctx, time.Now())
	async.OnTick(ctx, ticker, func(now time.Time) { h.Sample(ctx, now) })
}

// Sample takes one sample. The first call only stores a baseline and adds no sample, because a rate needs two readings.
func (h *History) Sample(ctx context.Context, now time.Time) {
	var lags map[string]int64
	var gone []string
	if h.groupsDue() {
		lags, gone = h.source.Groups(ctx)
	}
	var queues map[string]*sharestatus.Partition
	if h.source.Queues != nil {
		queues = h.source.Queues(ctx)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.changeGroups(lags, gone)
	if h.sampledAt.IsZero() {
		h.storeBaseline(now, queues)
		return
	}
	elapsedSeconds := now.Sub(h.sampledAt).Seconds()
	if elapsedSeconds <= 0 {
		return // the clock was set back
	}
	h.sampledAt = now
	all := h.sampleTopics(elapsedSeconds)
	h.freeIdleTopics()
	h.sampleBroker(all, elapsedSeconds)
	h.sampleQueues(queues, elapsedSeconds)
	h.setTimeOfPoints(now)
	h.sampleCount++
}

// sampleBroker adds a sample to the series of the broker as a whole.
func (h *History) sampleBroker(all totalTraffic, elapsedSeconds float64) {
	produceP50, produceP99, fetchP99 := h.source.Latency()
	recordRate := float64(max(all.records-h.recordsTotal, 0)) / elapsedSeconds
	h.recordsTotal = all.records
	h.broker.add(h.sampleCount, all.inRate, all.outRate, recordRate, produceP50.Seconds(), produceP99.Seconds(), fetchP99.Seconds())
}

// setTimeOfPoints sets the time of the newest point in the ring buffer of each span.
func (h *History) setTimeOfPoints(now time.Time) {
	for span, samplesPerPoint := range samplesPerStep {
		n := h.sampleCount / samplesPerPoint // the number of the point that this sample falls into
		h.times[span][n%pointsPerSpan] = now.UnixMilli()
	}
}

// storeBaseline stores the counters from which the first sample computes its rates.
func (h *History) storeBaseline(now time.Time, queues map[string]*sharestatus.Partition) {
	h.sampledAt = now
	h.recordsTotal = h.source.Topics(func(name string, in, out int64) { h.topics[name] = &topic{in: in, out: out} })
	h.source.Latency() // so that its next call covers only the time from now on
	for name, totals := range queues {
		h.findOrAddQueue(name).last = totals
	}
}

func (h *History) groupsDue() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.sampleCount%groupsEvery == 0
}
