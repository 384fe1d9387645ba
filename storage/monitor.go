package storage

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// OnDirFailure calls f when a log directory has gone offline, with the partitions in it. For a
// directory that failed during start-up, f is called after Start. Call OnDirFailure before
// Start. f is called by one goroutine at a time, without locks.
func (s *Store) OnDirFailure(f func(dir string, partitions []protocol.TopicPartition)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onFail = append(s.onFail, f)
}

// OnAllFailed calls f when the last log directory has gone offline. The broker must end then.
// Call it before Start.
func (s *Store) OnAllFailed(f func(error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onFatal = append(s.onFatal, f)
}

// watchFailures handles directories that fail.
func (s *Store) watchFailures(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case d := <-s.failed:
			s.handleFailure(d)
		}
	}
}

// handleFailure removes the logs of a failed directory from the Store. The directory itself has
// returned errors for every operation since it failed.
func (s *Store) handleFailure(d *directory) {
	s.logger.Error("log directory has failed and is offline", "dir", d.path, "err", d.cause())
	gone, partitions := s.removeLogsOf(d)
	s.mu.RLock()
	onFail, onFatal := s.onFail, s.onFatal
	s.mu.RUnlock()
	for _, f := range onFail {
		f(d.path, partitions)
	}
	// Operations that were under way may hang, so do not wait for them.
	d.running.Go(func() {
		for _, h := range gone {
			h.log.Abandon()
		}
		d.removals.closeLogs()
		d.release()
	})
	if err := s.requireOnline(); err != nil {
		for _, f := range onFatal {
			f(err)
		}
	}
}

// OnStall calls f with the partitions of a log directory that has completed no write for
// gracchus.log.dir.stall.timeout.ms, and again when it recovers. Call it before Start. f must
// not block.
func (s *Store) OnStall(f func(dir string, stalled bool, partitions []protocol.TopicPartition)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onStall = append(s.onStall, f)
}

// watchProgress checks all directories regularly.
func (s *Store) watchProgress(ctx context.Context) {
	every := slowWrite / 2
	if s.cfg.StallTimeout > 0 {
		every = min(every, max(s.cfg.StallTimeout/4, time.Millisecond))
	}
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			for _, d := range s.dirs {
				if !d.online() {
					continue
				}
				hung := d.Hangs()
				changed := d.writes.update(now, s.cfg.StallTimeout)
				if !hung && d.Hangs() {
					s.logger.Warn("log directory hangs: its partitions wait until a write completes", "dir", d.path, "writes", len(d.writes.pending))
				}
				d.writes.logSlow(now, s.logger, d.path)
				if changed {
					s.stallChanged(d)
				}
			}
		}
	}
}

func (s *Store) stallChanged(d *directory) {
	stalled := d.Stalled()
	if stalled {
		s.logger.Error("log directory has completed no write for too long: other in-sync replicas should lead its partitions",
			"dir", d.path, "gracchus.log.dir.stall.timeout.ms", s.cfg.StallTimeout.Milliseconds())
	} else {
		s.logger.Info("log directory completes writes again and is back in use", "dir", d.path)
	}
	var partitions []protocol.TopicPartition
	for _, h := range s.snapshot(nil, d) {
		partitions = append(partitions, h.tp)
	}
	s.mu.RLock()
	onStall := s.onStall
	s.mu.RUnlock()
	for _, f := range onStall {
		f(d.path, stalled, partitions)
	}
}
