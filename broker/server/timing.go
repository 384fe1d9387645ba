package server

import (
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file collects the metrics of requests. Request.begin records the start of the handler, Request.timingAfterHandler puts
// the moments so far into a timing, and timing.record adds that to the statistics when the response has been sent.

// measure names a quantity that is recorded for each request. All except requestSize are durations in nanoseconds.
type measure int

const (
	requestSize measure = iota
	totalTime           // from the arrival of the request until its response was sent
	localTime           // the work of the handler
	sendTime            // writing the response to the socket
	// The following times are nearly always 0; see isUsuallyZero.
	queueTime         // from the arrival of the request until its handler begins
	remoteTime        // waiting for other brokers, for ZooKeeper or for data
	responseQueueTime // from the end of the work until the response is being sent
	pauseTime         // the pause by quotas
	numMeasures
)

// isUsuallyZero reports whether a measure is nearly always 0. To save time, its values below a microsecond are not recorded.
func (m measure) isUsuallyZero() bool { return m >= queueTime }

// highestErrorCode is above all error codes of Kafka. An array for the codes from −1 to highestErrorCode has two elements more.
const highestErrorCode = 150

// requestStats counts requests. Each request costs a few atomic adds when its response has been sent.
type requestStats struct {
	versions []metrics.Counter                     // by version
	errors   [highestErrorCode + 2]metrics.Counter // responses with an error, by its code + 1
	measures [numMeasures]metrics.Histogram
}

// total returns the number of requests so far.
func (s *requestStats) total() (n int64) {
	for i := range s.versions {
		n += s.versions[i].Value()
	}
	return n
}

// keyStats are the statistics of an API key. The requests of followers are counted apart from those of clients, because their
// fetches behave very differently. Each of the two requestStats is allocated at its first request.
type keyStats struct {
	numVersions        int
	clients, followers atomic.Pointer[requestStats]
	views              []*statsView // what the metrics show of these statistics; see metrics_requests.go
}

func (k *keyStats) of(follower bool) *requestStats {
	p := &k.clients
	if follower {
		p = &k.followers
	}
	if s := p.Load(); s != nil {
		return s
	}
	p.CompareAndSwap(nil, &requestStats{versions: make([]metrics.Counter, k.numVersions)})
	return p.Load()
}

// Measuring the times of a request updates several histograms, which would noticeably slow down small requests. So a connection
// measures its first alwaysMeasured requests, and then one in every sampleEvery, which counts sampleEvery times. The numbers of
// requests and of errors still include every request.
const (
	alwaysMeasured = 100
	sampleEvery    = 7
)

// timing has the times of one request, until its response has been sent. Points in time are in Unix nanoseconds.
type timing struct {
	stats        *requestStats
	key          protocol.APIKey
	version      int16
	weight       uint64 // how many requests this one stands for; 0 if it is not measured
	size         int
	arrivedAt    int64         // the last byte was read
	begunAt      int64         // the handler began
	handledAt    int64         // the handler has returned, or goes on in the background
	readyAt      int64         // the response can be sent
	waitTime     time.Duration // how long the handler has waited instead of working, between begunAt and handledAt
	throttleTime time.Duration // the pause that quotas impose
}

func unixNano() int64 { return time.Now().UnixNano() }

// begin records that the handler of a request begins. The connection's last activity was the read of this request, so that
// is its time of arrival.
func (r *Request) begin() {
	c := r.conn
	c.requestCount++
	switch {
	case c.requestCount <= alwaysMeasured:
		r.weight = 1
	case c.requestCount%sampleEvery == 0:
		r.weight = sampleEvery
	default:
		return // the weight stays 0, so the request is not measured
	}
	r.arrivedAt = c.lastActive.Load()
	r.begunAt = unixNano()
}

// timingAfterHandler returns the times of a request whose handler has done its part.
func (r *Request) timingAfterHandler() timing {
	t := timing{stats: r.route.stats.of(r.conn.peer.isFollower), key: r.Header.Key, version: r.Header.Version, weight: r.weight}
	if t.version < 0 || int(t.version) >= len(t.stats.versions) {
		t.version = 0 // ApiVersions also responds to unsupported versions, which have no counter of their own
	}
	if t.weight > 0 {
		t.size = r.size
		t.arrivedAt = r.arrivedAt
		t.begunAt = r.begunAt
		t.handledAt = unixNano()
		t.waitTime = r.waitTime
		t.throttleTime = r.throttleTime
		t.readyAt = t.handledAt // the response queue sets a later time for a delayed response
	}
	return t
}

// recordWithoutResponse is record for a request that gets no response.
func (t *timing) recordWithoutResponse() {
	const noError = 0
	t.record(t.handledAt, t.handledAt, noError) // as if a write had taken no time
}

// record adds a request to the statistics, after its response was written. It ignores the two times if the request is not measured.
func (t *timing) record(writeBeganAt, writeEndedAt int64, errorCode int16) {
	t.stats.versions[t.version].Inc()
	if errorCode != 0 {
		code := min(max(int(errorCode), -1), highestErrorCode)
		t.stats.errors[code+1].Inc()
	}
	if t.weight == 0 {
		return
	}
	t.observe(requestSize, int64(t.size))
	t.observe(totalTime, writeEndedAt-t.arrivedAt)
	t.observe(localTime, t.handledAt-t.begunAt-int64(t.waitTime))
	t.observe(sendTime, writeEndedAt-writeBeganAt)
	t.observe(queueTime, t.begunAt-t.arrivedAt)
	t.observe(remoteTime, t.readyAt-t.handledAt+int64(t.waitTime))
	t.observe(responseQueueTime, writeBeganAt-t.readyAt)
	t.observe(pauseTime, int64(t.throttleTime))
}

func (t *timing) observe(m measure, value int64) {
	if !m.isUsuallyZero() || value >= int64(time.Microsecond) {
		t.stats.measures[m].ObserveTimes(value, t.weight)
	}
}
