package copier

import (
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file detects stalled partitions: those that are behind the source, and whose high watermark here does not move. The
// check has its own goroutine and looks only at the high watermarks, so it also detects stalls that no fetcher notices.
//
// Each fetcher records what it does in an activity, from which the check takes the reason for a stall. A partition that only waits for
// its turn at a busy fetcher stands still, but is not stalled.

const (
	// stallTime is how long a partition may be behind without committing a record.
	stallTime     = 30 * time.Second
	watchInterval = 2 * time.Second
	// maxErrorAge is for how long a partition's last error counts as the reason for a stall.
	maxErrorAge = 10 * time.Second
	// hangTime is how long a fetcher's current step must have lasted to count as hanging.
	hangTime = 10 * time.Second
)

// The reasons why a partition stands still.
const (
	awaitsTurn      = "it waits for its turn while other partitions are copied"
	awaitsLeader    = "this broker waits for the source to name the partition's leader"
	awaitsResponse  = "the source responds too slowly; check the link and the source's broker"
	awaitsAppend    = "this broker appends too slowly; check its disks and its load"
	awaitsFollowers = "too few replicas here have the last records; check their brokers, and min.insync.replicas"
	awaitsRate      = "the copy waits for " + mirrorconfig.BytesPerSecond + "; raise that limit"
	awaitsQuota     = "a quota of the source holds back all records; raise it for the mirror's user or client.id"
	sendsNothing    = "the source has more records, but does not send them; if they are in tiered storage, check its store, " +
		"or raise its remote.fetch.max.wait.ms"
)

// activity is what a fetcher does. It is safe for concurrent use.
type activity struct {
	mu           sync.Mutex
	stepReason   string // the reason to report if the current step takes too long, such as awaitsAppend
	stepSince    time.Time
	lastObstacle string // why the last attempt has brought no records; may be empty
	deliveredAt  time.Time
}

// begin records the next step, and returns the current time.
func (a *activity) begin(stepReason string) time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stepReason = stepReason
	a.stepSince = time.Now()
	return a.stepSince
}

func (a *activity) setLastObstacle(reason string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lastObstacle = reason
}

func (a *activity) recordDelivery() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lastObstacle = ""
	a.deliveredAt = time.Now()
}

// reason returns why a partition of this fetcher gets no records.
func (a *activity) reason(now time.Time) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case now.Sub(a.deliveredAt) < stallTime: // the fetcher works, but on other partitions
		return awaitsTurn
	case now.Sub(a.stepSince) > hangTime:
		return a.stepReason
	case a.lastObstacle == "": // nothing better is known
		return a.stepReason
	}
	return a.lastObstacle
}

// standstill is the part of a partition's progress that says whether it stands still.
type standstill struct {
	activity *activity // of its fetcher; nil without one
	// withheld is true if the source has twice sent nothing although the partition was first in the request, where no size limit
	// can be the cause.
	withheld  bool
	failure   string // the last error
	failedAt  time.Time
	committed int64     // the high watermark at the last check
	movedAt   time.Time // when the high watermark last moved, or the partition last had all records
	waitsFor  string    // the reason why the partition stands still, or ""
}

func (s *standstill) isStalled() bool { return s.waitsFor != "" && s.waitsFor != awaitsTurn }

// watch checks the partition for a stall. committed and end are the high watermark and the end offset of the log here. It
// returns the reason of a stall or "", and whether a stall has begun or ended.
func (p *progress) watch(now time.Time, committed, end int64) (stall string, changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := &p.standstill
	switch {
	case committed != s.committed:
		s.committed = committed
		s.movedAt = now
	case committed == end:
		// All records here are committed. A partition that has all records of the source has no reason to move, so that time does
		// not count as a standstill.
		s.movedAt = later(s.movedAt, p.caughtUp.lastTime())
	}
	wasStalled := s.isStalled()
	stillFor := now.Sub(later(s.movedAt, p.beganAt))
	switch {
	case stillFor < stallTime:
		s.waitsFor = ""
	case p.state.NeedsOperator(): // the copy has stopped, and its state already says why
		s.waitsFor = ""
	case now.Sub(s.failedAt) < maxErrorAge:
		s.waitsFor = s.failure
	case committed < end:
		s.waitsFor = awaitsFollowers
	case s.withheld:
		s.waitsFor = sendsNothing
	case s.activity == nil:
		s.waitsFor = awaitsLeader
	default:
		s.waitsFor = s.activity.reason(now)
	}
	if !s.isStalled() {
		return "", wasStalled
	}
	return s.waitsFor, !wasStalled
}

// watch checks all partitions, and logs when a stall begins or ends.
func (c *Copier) watch(now time.Time) {
	for _, p := range c.partitions() {
		log, err := p.leadership.Log()
		if err != nil { // this broker no longer leads the partition
			continue
		}
		stall, changed := p.progress.watch(now, log.HighWatermark(), log.EndOffset())
		if !changed {
			continue
		}
		switch state := p.Report().State; {
		case state == mirrorstatus.Retrying, state.NeedsOperator(): // the partition has an error, which is logged where it occurs
		case !c.logLimit.Allow(): // there were too many log lines lately
		case stall != "":
			c.logger.Warn("a partition is stalled", "partition", p.name.String(), "offset", log.HighWatermark(), "reason", stall)
		default:
			c.logger.Info("a partition is not stalled any more", "partition", p.name.String(), "offset", log.HighWatermark())
		}
	}
}
