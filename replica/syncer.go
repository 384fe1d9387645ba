package replica

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
)

// syncers has one syncer for each log directory, so that a slow disk delays only its own
// partitions.
type syncers struct {
	logger *slog.Logger

	mu      sync.RWMutex
	byDir   map[string]*syncer
	started bool
}

func newSyncers(logger *slog.Logger) *syncers {
	return &syncers{logger: logger, byDir: map[string]*syncer{}}
}

// request queues p: it is synced soon, and then its high watermark is updated.
func (s *syncers) request(p *Partition) {
	if log := p.role.Load().log; log != nil {
		s.forDir(log.Disk().Path()).request(p)
	}
}

func (s *syncers) forDir(dir string) *syncer {
	s.mu.RLock()
	one := s.byDir[dir]
	s.mu.RUnlock()
	if one != nil {
		return one
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if one = s.byDir[dir]; one == nil {
		one = newSyncer(s.logger)
		s.byDir[dir] = one
		if s.started {
			one.start()
		}
	}
	return one
}

func (s *syncers) start() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.started = true
	for _, one := range s.byDir {
		one.start()
	}
}

func (s *syncers) stop() {
	s.mu.Lock()
	s.started = false
	all := slices.Collect(maps.Values(s.byDir))
	s.mu.Unlock()
	for _, one := range all {
		one.stop()
	}
}

// syncStreams is how many partitions of a directory are synced at the same time. More would not
// help: the gain comes from appends that share one fsync, and journaling file systems serialise
// concurrent fsyncs.
const syncStreams = 4

// syncer syncs partitions with flush.messages for the produces that wait for the high
// watermark. Appends during an fsync queue the partition again, and the next fsync covers all
// of them.
type syncer struct {
	logger *slog.Logger

	mu     sync.Mutex
	queue  []*Partition // each partition at most once
	wakeup chan struct{}

	// background syncs. Partitions that are still queued when it is stopped are synced when their
	// logs are closed.
	background
}

func newSyncer(logger *slog.Logger) *syncer {
	return &syncer{logger: logger, wakeup: make(chan struct{}, syncStreams)}
}

// request queues p: it is synced soon, and then its high watermark is updated.
func (s *syncer) request(p *Partition) {
	if p.syncQueued.Swap(true) {
		return
	}
	s.mu.Lock()
	s.queue = append(s.queue, p)
	s.mu.Unlock()
	select {
	case s.wakeup <- struct{}{}:
	default: // enough goroutines have been signalled
	}
}

func (s *syncer) start() {
	s.background.start(slices.Repeat([]func(context.Context){s.run}, syncStreams)...)
}

func (s *syncer) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wakeup:
		}
		for p := s.next(); p != nil && ctx.Err() == nil; p = s.next() {
			s.sync(p)
		}
	}
}

func (s *syncer) next() *Partition {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queue) == 0 {
		return nil
	}
	p := s.queue[0]
	s.queue[0] = nil
	s.queue = s.queue[1:]
	return p
}

func (s *syncer) sync(p *Partition) {
	// An append from here on may have come after the fsync began, so it queues the partition
	// again.
	p.syncQueued.Store(false)
	log, err := p.Log()
	if err != nil {
		return // the partition is gone, and its produces have failed
	}
	if err := log.Flusher.Sync(log.EndOffset()); err != nil {
		// The log directory goes offline, which fails everything that waits.
		s.logger.Error("records could not be made durable", "partition", p.tp.String(), "err", err)
		return
	}
	p.updateHighWatermark()
}
