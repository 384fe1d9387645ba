package coordinator

import (
	"iter"
	"maps"
	"sync"
	"sync/atomic"
)

// This file lets one reader keep a report about all keys of a coordinator, such as the offsets of
// all groups. The reader calls Runtime.TakeChanges, and then reads only the keys that have changed
// since its last call.
//
// Config.ReportRevision returns a number that changes whenever a state machine changes in a way that the report shows.

// changeSet collects the entries that have changed since the reader last read them. Safe for
// concurrent use.
type changeSet[E comparable] struct {
	wanted atomic.Bool // the reader has called TakeChanges; nothing is collected before that

	mu      sync.Mutex
	changed map[E]struct{}
	gone    []string // keys that the reader has read, and whose entries have died since
}

// reportState records what the reader has seen of an entry. The entry's mutex guards it.
type reportState struct {
	revision uint64 // the entry's Config.ReportRevision when the reader last read it
	read     bool   // the reader has read the entry at least once
	noted    bool   // the entry is in changeSet.changed
}

// noteChange adds a living entry to the runtime's changeSet if it has changed. The caller holds the entry's mutex.
func (e *Entry[M, A]) noteChange() {
	r := e.Partition.runtime
	s := &r.changes
	if !s.wanted.Load() {
		return
	}
	if e.report.noted {
		return // it is in the set already; an entry thus takes the set's lock only once between two reports
	}
	if r.cfg.ReportRevision(e.machine) == e.report.revision {
		return // nothing that the report shows has changed
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed[e] = struct{}{}
	e.report.noted = true
}

// noteDeath records in the runtime's changeSet that the entry has died. The caller holds the entry's mutex.
func (e *Entry[M, A]) noteDeath() {
	s := &e.Partition.runtime.changes
	if !s.wanted.Load() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.changed, e) // keys that come and go between two reports must not fill the memory
	if e.report.read {
		s.gone = append(s.gone, e.Key)
	}
	e.report = reportState{}
}

// Changes are the changes since the last call of [Runtime.TakeChanges].
type Changes[M any] struct {
	// Gone are keys that were in Changed of an earlier call, and have died or moved to another broker since. A key
	// that has come back is also in Changed.
	Gone []string

	// Changed iterates over the keys whose Config.ReportRevision has changed. The loop's body runs
	// under the key's lock. The caller must run the loop exactly once, and to its end.
	Changed iter.Seq2[string, M]
}

// TakeChanges returns the keys that have changed since the last call. Its cost is proportional to
// their number. The first call returns all keys. Calls must not overlap with each other, or with
// the loop over an earlier result.
func (r *Runtime[M, A]) TakeChanges() Changes[M] {
	s := &r.changes
	s.mu.Lock()
	changed := s.changed
	gone := s.gone
	s.changed = map[*Entry[M, A]]struct{}{}
	s.gone = nil
	s.mu.Unlock()
	entries := maps.Keys(changed)
	if calledBefore := s.wanted.Swap(true); !calledBefore {
		entries = r.Entries() // no changes were collected before the first call, so it returns all entries
	}
	return Changes[M]{Gone: gone, Changed: func(yield func(string, M) bool) {
		for e := range entries {
			m := e.Lock()
			if !m.Dead() {
				e.report = reportState{revision: r.cfg.ReportRevision(m), read: true}
				yield(e.Key, m)
			}
			e.Unlock()
		}
	}}
}
