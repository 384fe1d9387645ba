package copier

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

const (
	// trendPeriod is the time between two samples. It is long enough to even out the bursts that arise because partitions
	// are fetched in turn, or under a rate limit.
	trendPeriod = 30 * time.Second
	// minTrendSpan is how long the first measurement takes.
	minTrendSpan = 10 * time.Second
)

// trend measures how fast a partition catches up with the source, during one connection. It samples the lag at the start of
// each period, and compares the present lag with the sample before the last. So a result covers between one and two periods.
// The samples are taken belatedly, without a timer, so idle partitions cost nothing.
type trend struct {
	lag            int64     // the present lag, in offsets
	older, newer   lagSample // at the starts of the previous period and of this one
	offsets, bytes int64     // the totals received on this connection
}

type lagSample struct {
	at  time.Time
	lag int64
}

func newTrend(now time.Time, lag int64) trend {
	return trend{lag: lag, older: lagSample{now, lag}, newer: lagSample{now, lag}}
}

// advance takes the samples that have become due. It can use t.lag for all of them, because add calls it before each change.
func (t *trend) advance(now time.Time) {
	wholePeriods := now.Sub(t.newer.at) / trendPeriod
	if wholePeriods >= 1 {
		t.older = t.newer
		t.newer = lagSample{t.newer.at.Add(wholePeriods * trendPeriod), t.lag}
	}
	if wholePeriods >= 2 { // the former newer sample is too old as well
		t.older = lagSample{t.newer.at.Add(-trendPeriod), t.lag}
	}
}

// add records the offsets and bytes of a response, and the lag after it.
func (t *trend) add(now time.Time, lag, offsets int64, bytes int) {
	t.advance(now)
	t.lag = lag
	if offsets > 0 {
		t.offsets += offsets
		t.bytes += int64(bytes)
	}
}

// report returns the trend, or nil until minTrendSpan has passed.
func (t *trend) report(now time.Time) *mirrorstatus.Trend {
	t.advance(now)
	span := now.Sub(t.older.at)
	if span < minTrendSpan {
		return nil
	}
	return &mirrorstatus.Trend{
		Gain:        float64(t.older.lag-t.lag) / span.Seconds(),   // by how many offsets a second the lag has shrunk
		OffsetBytes: float64(t.bytes) / float64(max(t.offsets, 1)), // the mean bytes per offset
	}
}
