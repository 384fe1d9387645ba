package storage

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

const (
	// scrubInitialDelay keeps the pass away from a start, at which the disk is busy with recovery and with followers that catch up.
	scrubInitialDelay = 10 * time.Minute
	// minScrubRate, in bytes a second, lets a small directory finish early. It then rests until the period is over.
	minScrubRate = 1 << 20
	// minScrubCost is how many bytes a step counts at least. Opening the files of a tiny log costs about as much as reading these.
	minScrubCost = 256 << 10
	// scrubUpkeepInterval is how often a running job saves its progress, and the pass adapts its rate to the size of the logs.
	scrubUpkeepInterval = 5 * time.Minute
	// scrubRetryDelay is the wait after an error, and while the disk hangs.
	scrubRetryDelay = 5 * time.Second

	untilWoken = time.Duration(math.MaxInt64)
)

// scrubRule returns the steps and pauses for a rate in bytes a second. While producers are active, the steps are smaller, and the
// scrubber leaves the disk to them for at least half of the time, whatever the rate.
func scrubRule(rate int64, hasProducers bool) *pacing.Rule {
	if hasProducers {
		return &pacing.Rule{StepBytes: 512 << 10, MaxRate: rate, MaxPause: time.Second}
	}
	return &pacing.Rule{StepBytes: 1 << 20, MaxRate: rate, MaxPause: time.Millisecond}
}

// passRate returns the bytes a second with which a pass through these bytes takes half of the period. The other half is the margin
// for pauses, requests, restarts and growth.
func passRate(bytes int64, settings config.Scrub) int64 {
	needed := float64(bytes) / (settings.Period / 2).Seconds()
	return int64(min(max(needed, minScrubRate), float64(min(settings.MaxBytesPerSecond, math.MaxInt64/2))))
}

// directoryScrubber is the scrubber of one log directory. It only reads. The directory's scrubFile does its writes.
type directoryScrubber struct {
	dir       *directory
	settings  func() config.Scrub
	producers *pacing.Producers
	wake      chan struct{} // ends a pause, because there is a request or a new setting
	readBytes atomic.Int64  // for the metrics

	// These belong to the goroutine that calls run.
	started       time.Time
	pass, request *scrubWalk // nil if there is none
	pacer         pacing.Pacer
	passCost      int64 // the bytes of all logs, each with at least minScrubCost
	lastUpkeep    time.Time
}

// run works until ctx ends or the directory fails.
func (s *directoryScrubber) run(ctx context.Context) {
	s.started = time.Now()
	timer := time.NewTimer(untilWoken)
	defer timer.Stop()
	for ctx.Err() == nil && s.dir.online() {
		pause := s.work()
		if pause <= 0 {
			continue
		}
		timer.Reset(pause)
		select {
		case <-ctx.Done():
		case <-s.wake:
		case <-timer.C:
		}
	}
}

// work does at most one step, which checks some bytes of one log, and returns the pause after it.
func (s *directoryScrubber) work() (pause time.Duration) {
	settings := s.settings()
	if !isOn(settings) {
		return untilWoken
	}
	if job := s.dir.scrubJobs.runningRequest(); job != nil {
		if s.request == nil || s.request.job != job {
			s.request = newScrubWalk(s.dir, job)
		}
		return s.advance(s.request, settings.MaxBytesPerSecond)
	}
	if s.pass == nil {
		if untilDue := s.openPass(settings.Period); untilDue > 0 {
			return untilDue
		}
	}
	return s.advance(s.pass, passRate(s.passCost, settings))
}

// openPass begins or continues the pass. If it is too early for that, it returns how long to wait.
func (s *directoryScrubber) openPass(period time.Duration) (untilDue time.Duration) {
	job, untilDue := s.dir.scrubJobs.runningPass(period)
	untilDue = max(untilDue, min(scrubInitialDelay, period)-time.Since(s.started))
	if untilDue > 0 {
		return untilDue
	}
	if job == nil {
		job = s.dir.scrubJobs.beginPass(s.dir.newScrub(""))
	}
	s.pass = newScrubWalk(s.dir, job)
	s.upkeep()
	return 0
}

// upkeep saves how far the job has come, and measures the logs for passRate.
func (s *directoryScrubber) upkeep() {
	s.lastUpkeep = time.Now()
	s.dir.scrubFile.saveSoon()
	s.passCost = 0
	for _, pl := range s.dir.table.logsIn(s.dir) {
		s.passCost += max(pl.log.Size(), minScrubCost)
	}
}

// advance does a step of a walk, unless the disk hangs, and returns the pause after it.
func (s *directoryScrubber) advance(w *scrubWalk, rate int64) (pause time.Duration) {
	if s.dir.Hangs() {
		return scrubRetryDelay
	}
	rule := scrubRule(rate, s.producers.Active())
	begun := time.Now()
	bytes, err := w.step(rule.StepBytes)
	if err != nil { // the job reports it if it lasts
		return scrubRetryDelay
	}
	s.readBytes.Add(bytes)
	s.pacer.Add(pacing.Work{Bytes: int(max(bytes, minScrubCost)), Took: time.Since(begun)})
	if !w.state.Runs() {
		s.end(w)
	} else if time.Since(s.lastUpkeep) >= scrubUpkeepInterval {
		s.upkeep()
	}
	pause, _ = s.pacer.Next(rule)
	return pause
}

// end logs and saves the result of a walk, and lets go of it.
func (s *directoryScrubber) end(w *scrubWalk) {
	if w == s.pass {
		s.pass = nil
	} else {
		s.request = nil
	}
	s.dir.scrubFile.saveSoon()
	s.logEnd(w.state.Scrub)
}

func (s *directoryScrubber) logEnd(scrub replicastatus.Scrub) {
	logger := s.dir.logger.With("dir", s.dir.path, "partitions", scrub.DonePartitions, "bytes", scrub.DoneBytes,
		"took", scrub.Ended.Sub(scrub.Began).Round(time.Second))
	switch {
	case scrub.Error != "":
		logger.Warn("the scrubber has left logs unchecked", "err", scrub.Error)
	case scrub.Topic != "":
		logger.Info("the scrubber has checked a topic", "topic", scrub.Topic)
	default:
		logger.Info("the scrubber has checked a log directory")
	}
}
