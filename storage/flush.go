package storage

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

const (
	// sealInterval is how often the logs of a directory are checked for sealed segments that
	// are not synced.
	sealInterval = time.Second
	// minFlushTick is the shortest interval between two checks for a small flush.ms.
	minFlushTick = time.Millisecond
	// uncheckedBytes is how much of a log recovery may have to check after a crash. When a log
	// has grown by this much, it is synced. Most of the data is already on the disk by then.
	uncheckedBytes = 64 << 20
)

// OnFlush calls f after an fsync because of flush.ms: the partition's synced offset has moved.
// Call it before Start. f is called without locks and must not block.
func (s *Store) OnFlush(f func(protocol.TopicPartition)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onFlush = append(s.onFlush, f)
}

// flushSoon has the directory's flusher check flush.ms of all logs again.
func (d *directory) flushSoon() {
	select {
	case d.flushRequest <- struct{}{}:
	default:
	}
}

// flush syncs the logs of one directory: sealed segments, other old data, so that recovery has
// little to do after a crash, and what flush.ms requires. It runs one fsync at a time. More
// would not make the disk faster, and would delay the fsyncs that acknowledgements wait for.
//
// Appends do not wake the flusher. It compares two offsets of each log that is not idle, often
// enough for the smallest flush.ms. It assumes that an append came right after the last check, so no
// record waits longer than flush.ms.
func (s *Store) flush(ctx context.Context, d *directory) {
	list := newFlushList(s, d)
	last := time.Now()
	timer := time.NewTimer(sealInterval)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.flushRequest:
		case <-timer.C:
		}
		now := time.Now()
		list.addChanged()
		for _, h := range list.logs {
			if ctx.Err() != nil || !d.online() {
				return
			}
			// If the disk is full, the next round tries again.
			if err := s.flushLog(h, last, now); err != nil && !vfs.IsNoSpace(err) && d.online() && s.isCurrent(h) {
				if errors.Is(err, kerr.KafkaStorageError) {
					d.fail(err)
					return
				}
				s.logger.Error("flush failed", "partition", h.tp.String(), "err", err)
			}
		}
		list.removeIdle()
		last = now
		timer.Reset(list.interval)
	}
}

// flushEvery returns the log's flush.ms, or the longest duration if it has none.
func flushEvery(h *partitionLog) time.Duration { return config.Milliseconds(h.log.Config().FlushMS) }

// needsFrequentFlush reports whether the log's flush.ms is too short for the flusher's longest
// interval.
func needsFrequentFlush(h *partitionLog) bool { return flushEvery(h) < 4*sealInterval }

// awaitsFlush reports whether flushLog will have work for a log, even if the log does not change.
func (s *Store) awaitsFlush(h *partitionLog) bool {
	end := h.log.EndOffset()
	unsynced := h.log.Flusher.SyncedOffset() < end
	return unsynced == h.unsyncedSince.IsZero() || // flushLog has not noted the change
		unsynced && flushEvery(h) < math.MaxInt64 ||
		h.log.Flusher.SealedUnsynced() ||
		s.cfg.RecoveryCheckpointInterval > 0 && end != h.skippedAtEnd
}

// flushLog syncs a log if flush.ms has passed for some of its records. last is the time of the
// flusher's previous check.
func (s *Store) flushLog(h *partitionLog, last, now time.Time) error {
	synced, end := h.log.Flusher.SyncedOffset(), h.log.EndOffset()
	if synced >= end {
		h.unsyncedSince = time.Time{}
	} else {
		if h.unsyncedSince.IsZero() {
			h.unsyncedSince = last
		}
		if every := flushEvery(h); every < math.MaxInt64 && now.Sub(h.unsyncedSince) >= every {
			if err := h.log.Flusher.Sync(end); err != nil {
				return err
			}
			h.unsyncedSince = time.Time{}
			for _, f := range s.onFlush {
				f(h.tp)
			}
			return nil
		}
	}
	if h.log.Flusher.SealedUnsynced() {
		return h.log.Flusher.Sync(synced + 1)
	}
	// Do this as often as recovery points are written.
	if every := s.cfg.RecoveryCheckpointInterval; every > 0 && end != h.skippedAtEnd && now.Sub(h.lastCheckpoint) >= every {
		if h.log.Flusher.UncheckedBytes() >= uncheckedBytes {
			h.lastCheckpoint = now
			return h.log.Flusher.Checkpoint()
		}
		h.skippedAtEnd = end
	}
	return nil
}

// flushList has the logs of one directory that its flusher must check. A log leaves the list when only a
// change can give the flusher work, and returns when it reports one. When logs come, go or get another
// configuration, all of them return. Only the flusher uses the list.
type flushList struct {
	store *Store
	dir   *directory

	logs     []*partitionLog
	version  int64         // the store's logsVersion when all logs were listed
	interval time.Duration // between two checks; short enough for the smallest flush.ms
}

func newFlushList(s *Store, d *directory) *flushList {
	return &flushList{store: s, dir: d, version: -1}
}

// addChanged adds the logs that have changed since the last call.
func (l *flushList) addChanged() {
	s, changed := l.store, l.dir.changes.takeLogs()
	if version := s.logsVersion.Load(); version != l.version {
		l.version = version
		l.addAll()
		return
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, tp := range changed {
		if h := s.logs[tp.Topic][tp.Partition]; h != nil && h.dir == l.dir && !h.listed {
			h.listed = true
			l.logs = append(l.logs, h)
		}
	}
}

func (l *flushList) addAll() {
	clear(l.logs)
	l.logs, l.interval = l.store.snapshot(l.logs, l.dir), sealInterval
	for _, h := range l.logs {
		h.listed = true
		l.interval = min(l.interval, max(flushEvery(h)/4, minFlushTick))
	}
}

// removeIdle removes the logs for which the flusher has no work until they change.
func (l *flushList) removeIdle() {
	l.logs = slices.DeleteFunc(l.logs, func(h *partitionLog) bool {
		if l.store.awaitsFlush(h) {
			return false
		}
		h.log.ObserveNextChange()
		h.listed = l.store.awaitsFlush(h) // it may have changed just before
		return !h.listed
	})
}
