package replica

import (
	"log/slog"
	"sync"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// A stream is a goroutine that syncs one partition after the other. These constants limit the streams of a log
// directory. More streams let storage combine more fsyncs. But each stream keeps a file open. It also takes one of
// the 256 places that the directory has for writes in progress, and appends need such places too.
const (
	minSyncStreams       = 4
	maxSyncStreams       = 128
	descriptorsPerStream = 16 // within these bounds, there is one stream for this many file descriptors of the broker
)

// syncer serves the leaders of topics that are not durable. It runs the fsyncs that flush.messages demands in the background. (A produce
// with acks=1 syncs the log itself.) It also waits for the offset limit of a log whose records are not covered yet (cover.go).
// A partition is represented by its Committer, which advances the high watermark.
//
// If appends arrive during an fsync, the partition is queued again afterwards, and the next fsync covers all of
// them. Each log directory has its own queue, so that a slow disk delays only its own partitions.
//
// Concurrency: any goroutine may call request. Committer.syncRequests counts the requests that no finished fsync covers.
// While it is above 0, the partition is in exactly one queue or one stream. A stream ends when its queue is empty.
type syncer struct {
	logger     *slog.Logger
	maxStreams int // for each queue

	mu      sync.Mutex
	byDir   map[string]*syncQueue
	started bool
	streams sync.WaitGroup
}

// syncQueue has the partitions of one log directory that wait for a stream. The syncer's mu guards it.
type syncQueue struct {
	partitions []*Committer
	streams    int
}

func newSyncer(files commitlog.FileBudget, logger *slog.Logger) *syncer {
	streams := min(max(files.Shared/descriptorsPerStream, minSyncStreams), maxSyncStreams)
	return &syncer{logger: logger, maxStreams: streams, byDir: map[string]*syncQueue{}}
}

// request schedules a sync of p. After the sync, its high watermark is updated.
func (s *syncer) request(p *Committer) {
	if p.syncRequests.Add(1) == 1 { // otherwise p is in a queue or a stream already
		s.enqueue(p)
	}
}

// enqueue adds p to the queue of its directory.
func (s *syncer) enqueue(p *Committer) {
	dir := "" // for a partition that no longer has a log; it is still queued, so that a stream resets its syncRequests
	if log := p.roleState.Load().log; log != nil {
		dir = log.Disk().Path()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.byDir[dir]
	if q == nil {
		q = &syncQueue{}
		s.byDir[dir] = q
	}
	q.partitions = append(q.partitions, p)
	s.addStream(q)
}

// addStream starts a stream for q unless it has enough. The caller holds mu.
func (s *syncer) addStream(q *syncQueue) {
	if s.started && q.streams < s.maxStreams {
		q.streams++
		s.streams.Go(func() { s.stream(q) })
	}
}

// start allows streams, and starts them for the partitions that were queued before.
func (s *syncer) start() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.started = true
	for _, q := range s.byDir {
		for range q.partitions {
			s.addStream(q)
		}
	}
}

// stop waits for the syncs that have begun. Partitions that are still queued are synced when their logs
// are closed.
func (s *syncer) stop() {
	s.mu.Lock()
	s.started = false
	s.mu.Unlock()
	s.streams.Wait()
}

func (s *syncer) stream(q *syncQueue) {
	for {
		p := s.next(q)
		if p == nil {
			return
		}
		covered := p.syncRequests.Load() // later requests may be for appends that this fsync misses
		synced := s.sync(p)
		remaining := p.syncRequests.Add(-covered)
		if remaining > 0 {
			s.enqueue(p) // do this first, so that another stream can sync while updateHighWatermark completes the produces
		}
		if synced {
			p.afterCover(nil)
		}
	}
}

// next takes a partition from q. If it returns nil, the stream must end.
func (s *syncer) next(q *syncQueue) *Committer {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.started || len(q.partitions) == 0 {
		q.streams--
		return nil
	}
	p := q.partitions[0]
	q.partitions[0] = nil
	q.partitions = q.partitions[1:]
	return p
}

// sync syncs the log of p or raises its offset limit, and reports whether that has succeeded.
func (s *syncer) sync(p *Committer) bool {
	r := p.roleState.Load()
	if r.log == nil {
		return false // the partition is gone, and its produces have failed
	}
	if err := r.makeAcknowledgeable(); err != nil {
		// The log directory goes offline, which fails everything that waits.
		s.logger.Error("records could not be made durable", "partition", p.roleState.tp.String(), "err", err)
		return false
	}
	return true
}
