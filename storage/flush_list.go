package storage

import (
	"slices"
	"time"
)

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
