package copier

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// quietTime is how long the source may be silent before a partition that had all records counts as behind. A healthy source
// responds within maxWait, the wait time of a fetch, even if it has no new records.
const quietTime = 4 * maxWait

// progress is the status of one partition. It is safe for concurrent use.
type progress struct {
	mu          sync.Mutex
	state       mirrorstatus.State
	reason      string // the error that has caused the state, or ""
	sourceStart int64
	sourceEnd   int64      // the source's high watermark; -1 until it is known
	firstEnd    int64      // sourceEnd after the first successful fetch; -1 until then
	hadGap      bool       // a gap was appended since the last call of recordFetch
	trend       trend      // measures how fast the lag shrinks
	missed      int64      // offsets that the source deleted before they were copied
	beganAt     time.Time  // when this broker began to copy the partition
	standstill  standstill // says whether the partition makes no progress, and why

	// caughtUp knows when the partition last had all records.
	caughtUp caughtUpClock
}

// lastCaughtUpAt returns when the partition last had all records of the source, or zero.
func (p *progress) lastCaughtUpAt() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.caughtUp.lastTime()
}

// recordFetch records the partition's part of a successful fetch, and returns the previous state. nextOffset is the offset of the
// next fetch. fetcherSuccessAt is where the fetcher keeps the time of its last successful fetch. With nil, the partition
// does not count as caught up.
func (p *progress) recordFetch(part *responsePart, nextOffset int64, fetcherSuccessAt *atomic.Pointer[time.Time]) (was mirrorstatus.State) {
	p.mu.Lock()
	defer p.mu.Unlock()
	was = p.state
	p.state = mirrorstatus.Following
	p.reason = ""
	p.sourceEnd = part.HighWatermark
	if p.firstEnd < 0 {
		p.firstEnd = part.HighWatermark
	}
	if nextOffset < part.HighWatermark || fetcherSuccessAt == nil {
		p.caughtUp.end()
	} else {
		p.caughtUp.begin(fetcherSuccessAt)
	}
	p.sourceStart = part.LogStartOffset
	receivedOffsets := nextOffset - part.requestedOffset
	if p.caughtUp.holds() || receivedOffsets != 0 {
		p.standstill.withheld = false // the source is not withholding records; see markWithheld
	}
	lag := max(part.HighWatermark-nextOffset, 0)
	if p.hadGap { // the lag has jumped, which says nothing about the speed or about the size of the records
		p.hadGap = false
		p.trend = newTrend(time.Now(), lag)
		return was
	}
	p.trend.add(time.Now(), lag, receivedOffsets, len(part.RecordBatches))
	return was
}

// recordGap records that the response which is being applied has a gap.
func (p *progress) recordGap() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hadGap = true
}

// recordError sets the state from an error, and reports whether the state has changed.
func (p *progress) recordError(err error) (changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	changed = p.state != source.StateOf(err)
	p.state = source.StateOf(err)
	p.reason = err.Error()
	p.caughtUp.end()
	p.standstill.activity = nil // the partition has no fetcher now
	p.standstill.failure = p.reason
	p.standstill.failedAt = time.Now()
	return changed
}

// setFetcherActivity records that the partition has a new fetcher. If the partition stands still, the fetcher's activity shows
// what it waits for.
func (p *progress) setFetcherActivity(fetcher *activity) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.standstill.activity = fetcher
}

// leave records that the partition has left its fetcher without an error.
func (p *progress) leave() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.caughtUp.end()
}

// markWithheld records that the source withholds the partition's records: it has again sent none, although the partition was the first
// of a fetch request. The size limits of a fetch cannot explain that, because the first partition always gets one batch.
func (p *progress) markWithheld() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.standstill.withheld = true
}

// recordSourceEnd records the source's high watermark from a ListOffsets request that began at askedAt.
func (p *progress) recordSourceEnd(sourceEnd, fetchOffset int64, askedAt time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sourceEnd = sourceEnd
	lag := max(sourceEnd-fetchOffset, 0)
	p.trend.add(time.Now(), lag, 0, 0) // no offsets and no bytes were received
	if fetchOffset < sourceEnd {
		p.caughtUp.end()
	} else {
		p.caughtUp.confirm(askedAt)
	}
}

// recordConnection records the source's offsets (theirs) after a new leader or connection. end is the local log end offset. The trend
// starts again, so that it does not include the outage.
func (p *progress) recordConnection(theirs source.Log, end int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sourceStart = theirs.Start
	p.sourceEnd = theirs.HighWatermark
	nextOffset := max(end, theirs.Start) // records that the source has deleted cannot be copied
	lag := max(theirs.HighWatermark-nextOffset, 0)
	p.trend = newTrend(time.Now(), lag)
}

// addMissed counts offsets that the source deleted before they were copied.
func (p *progress) addMissed(offsets int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.missed += offsets
}

// report returns the status. Its LagMS is the time since the partition last had all records, or else since the copying began.
func (p *progress) report(now time.Time) mirrorstatus.Partition {
	p.mu.Lock()
	defer p.mu.Unlock()
	behindFor := now.Sub(later(p.beganAt, p.caughtUp.lastTime()))
	if p.caughtUp.holds() && behindFor < quietTime { // behindFor is then merely the age of the last successful fetch
		behindFor = 0
	}
	s := mirrorstatus.Partition{
		State:       p.state,
		Reason:      p.reason,
		SourceStart: p.sourceStart,
		SourceEnd:   p.sourceEnd,
		Missed:      p.missed,
		LagMS:       behindFor.Milliseconds(),
	}
	// If the partition stands still, report what it waits for. But an error that an operator must mend is the more useful reason.
	if p.standstill.waitsFor != "" && !p.state.NeedsOperator() {
		s.Reason = p.standstill.waitsFor
		s.Stalled = p.standstill.isStalled()
	}
	if p.sourceEnd >= 0 {
		s.Trend = p.trend.report(now)
	}
	return s
}
