package fetch

import (
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/replica"
)

// The fetches that wait lightly share a table, which has one watch for each partition. Consumers share one table, and followers
// another.
//
// The watches are stored in blocks of 64, so that a block can note in one uint64 which of them a fetch waits for. A watch also keeps
// its partition's high watermark and other offsets, for the responses.

// watchTableSource provides the current table of watches. A table only grows, and is closed when the last fetch that uses it has left.
// To get rid of deleted partitions, new fetches get a new table once the current one is older than maxLightWait. No fetch
// uses a table longer than that, so at most one older table is still in use.
// A table has only partitions that this broker hosts, so its size does not depend on the number of clients.
type watchTableSource struct {
	wakingChanges replica.Changes // the kinds of changes that end a wait

	mu      sync.Mutex
	current *watchTable // nil without users
}

// watchTable watches partitions for many fetches. It is safe for concurrent use.
type watchTable struct {
	source  *watchTableSource
	created time.Time
	users   int // guarded by source.mu

	mu      sync.RWMutex
	watches map[watchKey]*sharedWatch
	last    *watchBlock // the watches are stored in blocks of blockSize; this one gets the next unless it is full
}

// watchKey identifies a watch. A watch also stores how responses name its partition. A partition therefore has two watches if some
// fetches name its topic by id, and others by name.
type watchKey struct {
	partition partition
	byID      bool // responses name the partition's topic by its id
}

// enter returns the table for a fetch. The fetch must call leave on it later.
func (ts *watchTableSource) enter() *watchTable {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if ts.current == nil || time.Since(ts.current.created) > maxLightWait {
		ts.current = &watchTable{source: ts, created: time.Now(), watches: map[watchKey]*sharedWatch{}}
	}
	ts.current.users++
	return ts.current
}

// leave ends one use of the table. The last user ends all its watches.
func (t *watchTable) leave() {
	ts := t.source
	ts.mu.Lock()
	t.users--
	unused := t.users == 0
	if unused && ts.current == t {
		ts.current = nil
	}
	ts.mu.Unlock()
	if !unused {
		return
	}
	for k, w := range t.watches {
		k.partition.Unwatch(w.block, w.index())
	}
}

// watchesOf returns a watch for each entry of a set, at the entry's index. A removed partition leaves an unused entry behind, whose
// watch is nil. The caller must have looked up the entries' partitions. A first pass finds the existing watches under the read lock,
// and a second pass adds the missing ones.
func (t *watchTable) watchesOf(s *partitionSet) []*sharedWatch {
	watches := make([]*sharedWatch, len(s.entries))
	t.mu.RLock()
	for i := range s.entries {
		watches[i] = t.watches[watchKey{s.entries[i].partition, s.byID}]
	}
	t.mu.RUnlock()
	for i := range s.entries {
		if e := &s.entries[i]; e.used() && watches[i] == nil {
			watches[i] = t.add(watchKey{e.partition, s.byID}, e.key())
		}
	}
	return watches
}

// add watches a partition, unless another fetch has just done so.
func (t *watchTable) add(k watchKey, responseKey Key) *sharedWatch {
	t.mu.Lock()
	defer t.mu.Unlock()
	if w := t.watches[k]; w != nil {
		return w
	}
	index := uint32(len(t.watches) % blockSize)
	if index == 0 { // the last block is full, or there is none
		t.last = &watchBlock{fetches: map[*Delayed]uint64{}}
	}
	w := &t.last.watches[index]
	w.block = t.last
	w.bit = 1 << index
	w.key = responseKey
	w.store(&noResult) // the offsets are −1 until a fetch stores what it has read
	t.watches[k] = w
	k.partition.Watch(w.block, index, t.source.wakingChanges)
	return w
}
