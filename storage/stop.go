package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// Stop ends the periodic work, closes all logs and unlocks the directories. In each directory
// it follows Kafka's order: high watermarks, logs with their recovery points and start offsets,
// and last the clean-shutdown marker. Without the marker, the next start recovers the logs. The marker is left out if a log
// could not be closed, or if the previous stop was unclean and some logs have not been loaded since. ctx bounds the
// closing of the logs.
//
// Stop leaves a directory as after a crash if none of its pending writes completes for defaultStopStallTimeout, and the error
// says so.
//
// No log may be used after Stop is called. Stop may be called in any state of the Store. A
// second call does nothing.
func (s *Store) Stop(ctx context.Context) error {
	alreadyStopped := s.table.stopped.Swap(true)
	if alreadyStopped {
		return nil
	}
	if s.cancel != nil {
		s.cancel()
	}
	s.running.Wait()
	s.Scrubber.wait()
	stalled, stopWatching := s.Directories.watchStalled(s.stopStallTimeout)
	defer stopWatching()
	errs := []error{s.stopCleaner(ctx, stalled)}
	errs = append(errs, s.stopDirectories(ctx, stalled)...)
	return errors.Join(errs...)
}

func (s *Store) stopCleaner(ctx context.Context, stalled stalledDirectories) error {
	done := make(chan error, 1)
	go func() { done <- s.cleaner.Stop(ctx) }()
	select {
	case err := <-done:
		return err
	case <-stalled.any: // the cleaner may be stuck on that disk, so go on without it
		return nil
	}
}

// stopDirectories stops all directories in parallel, and waits until each has stopped or stalled.
func (s *Store) stopDirectories(ctx context.Context, stalled stalledDirectories) (errs []error) {
	logs := s.table.removeAllLogs()
	workers := cmp.Or(s.cfg.LoadWorkers, closeWorkers)
	results := make(map[*directory]chan error, len(s.Directories))
	for _, d := range s.Directories {
		done := make(chan error, 1)
		results[d] = done
		go func() { done <- d.stop(ctx, logs[d], &s.Doubts, workers) }()
	}
	for _, d := range s.Directories {
		select {
		case err := <-results[d]:
			errs = append(errs, err)
		case <-stalled.dirs[d]:
			errs = append(errs, fmt.Errorf("log directory %s completes no write and cannot be closed cleanly; "+
				"the next start recovers it", d.path))
		}
	}
	return errs
}

// defaultStopStallTimeout is how long a stop waits for a directory in which no write completes.
const defaultStopStallTimeout = 10 * time.Second

// stalledDirectories are the directories that a stop no longer waits for.
type stalledDirectories struct {
	dirs map[*directory]chan struct{} // closed when the directory is stalled
	any  chan struct{}                // closed when any directory is stalled
}

// watchStalled looks for directories that complete no write within timeout. The function that it returns ends the watch.
func (ds Directories) watchStalled(timeout time.Duration) (stalled stalledDirectories, stop func()) {
	stalled = stalledDirectories{dirs: map[*directory]chan struct{}{}, any: make(chan struct{})}
	for _, d := range ds {
		stalled.dirs[d] = make(chan struct{})
	}
	found := map[*directory]bool{}
	const checkInterval = slowWrite / 4
	return stalled, repeat(checkInterval, func(now time.Time) {
		for _, d := range ds {
			d.writes.update(now, timeout) // makes d.Stalled true if no pending write has completed for timeout
			if !d.Stalled() || found[d] {
				continue
			}
			if len(found) == 0 {
				close(stalled.any)
			}
			found[d] = true
			close(stalled.dirs[d])
		}
	})
}
