package storage

import (
	"math"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file decides how often the flusher polls its logs.

const (
	// defaultPollInterval applies unless a log has a small flush.ms. It is how soon a segment is synced after a roll.
	defaultPollInterval = time.Second
	// minFlushTick is the shortest interval, however small flush.ms is.
	minFlushTick = time.Millisecond
	// checksPerFlushPeriod is how often the flusher checks a log within the log's flush.ms.
	checksPerFlushPeriod = 4
)

// flushPeriod returns the log's flush.ms. Without that setting it returns the longest duration, and isSet is false.
func (pl *partitionLog) flushPeriod() (period time.Duration, isSet bool) {
	period = config.Milliseconds(pl.log.Config().FlushMS)
	return period, period < math.MaxInt64
}

// pollInterval returns how often the flusher must check the log. A small flush.ms makes it shorter than usual.
func (pl *partitionLog) pollInterval() time.Duration {
	period, _ := pl.flushPeriod()
	return min(max(period/checksPerFlushPeriod, minFlushTick), defaultPollInterval)
}

// checkFlushInterval wakes the flusher if its usual sleep is too long for this log.
func (pl *partitionLog) checkFlushInterval() {
	if pl.pollInterval() < defaultPollInterval {
		async.Signal(pl.dir.flushRequest)
	}
}

// pollIntervals finds the shortest poll interval of a directory's logs. Call set for each log that has changed, and then update.
type pollIntervals struct {
	short    map[protocol.TopicPartition]time.Duration // the intervals below defaultPollInterval
	interval time.Duration                             // the shortest of them, or else defaultPollInterval
	mayRise  bool                                      // a log that had the shortest interval has got a longer one
}

func newPollIntervals() pollIntervals {
	return pollIntervals{short: map[protocol.TopicPartition]time.Duration{}, interval: defaultPollInterval}
}

func (p *pollIntervals) set(tp protocol.TopicPartition, interval time.Duration) {
	old, wasShort := p.short[tp]
	if wasShort && old == p.interval && interval > old {
		p.mayRise = true
	}
	p.interval = min(p.interval, interval)
	if interval < defaultPollInterval {
		p.short[tp] = interval
	} else {
		delete(p.short, tp)
	}
}

func (p *pollIntervals) update() {
	if !p.mayRise {
		return
	}
	p.mayRise = false
	p.interval = defaultPollInterval
	for _, interval := range p.short {
		p.interval = min(p.interval, interval)
	}
}
