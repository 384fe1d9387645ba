package reader

import (
	"container/list"
	"context"
	"sync"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
)

// entryBytes is the memory of a cached entry without its value.
const entryBytes = 256

// indexes downloads the manifests and indexes of remote segments, and caches the parts that reads need. It is safe for
// concurrent use. A segment's manifest describes how the segment and its indexes are stored.
//
// There are two budgets of memory: one for the cache, and the scratch memory for running downloads. The field limit is the size of each.
type indexes struct {
	store      *objects.Store
	limit      int64
	scratch    *budget.Weighted // to avoid deadlocks, a holder of scratch memory must not wait for any further memory
	minScratch int64            // each download takes at least this much scratch memory, which limits how many run at a time

	mu      sync.Mutex
	entries map[indexKey]*list.Element
	order   list.List // of *indexEntry; the least recently used one is the first
	bytes   int64
}

// part is a kind of data that is cached for a segment.
type part int

const (
	manifestPart part = iota
	offsetsPart       // the offset index
	abortedPart       // the index of aborted transactions
	snapshotPart      // an extract of the producer snapshot
	partCount
)

type indexKey struct {
	segment remote.SegmentID
	part    part
}

type indexEntry struct {
	key   indexKey
	value any
	bytes int64
}

func newIndexes(store *objects.Store, limit int64, maxLoads int) *indexes {
	return &indexes{
		store:      store,
		limit:      limit,
		minScratch: limit / int64(maxLoads),
		scratch:    budget.NewWeighted(limit),
		entries:    map[indexKey]*list.Element{},
	}
}

// withScratch waits for n bytes of scratch memory, and holds them while it calls f. If n exceeds the limit, it takes all
// scratch memory, so that f runs alone.
func (x *indexes) withScratch(ctx context.Context, n int64, f func() error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	n, err := x.scratch.Acquire(ctx, max(n, x.minScratch))
	if err != nil {
		return err
	}
	defer x.scratch.Release(n)
	return f()
}

func (x *indexes) get(key indexKey) any {
	x.mu.Lock()
	defer x.mu.Unlock()
	e := x.entries[key]
	if e == nil {
		return nil
	}
	x.order.MoveToBack(e)
	return e.Value.(*indexEntry).value
}

func (x *indexes) put(key indexKey, value any, bytes int64) {
	bytes += entryBytes
	if bytes > x.limit {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.removeLocked(key)
	x.entries[key] = x.order.PushBack(&indexEntry{key: key, value: value, bytes: bytes})
	x.bytes += bytes
	for x.bytes > x.limit {
		x.removeLocked(x.order.Front().Value.(*indexEntry).key)
	}
}

func (x *indexes) removeLocked(key indexKey) {
	if e := x.entries[key]; e != nil {
		x.bytes -= x.order.Remove(e).(*indexEntry).bytes
		delete(x.entries, key)
	}
}

// forgetIfBadObject drops the cached data of a segment if err says that an object is damaged or missing.
func (x *indexes) forgetIfBadObject(s *remote.Segment, err error) {
	if !isBadObject(err) {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for p := range partCount {
		x.removeLocked(indexKey{s.ID, p})
	}
}

func (x *indexes) clear() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.entries = map[indexKey]*list.Element{}
	x.bytes = 0
	x.order.Init()
}

func (x *indexes) used() int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.bytes
}

// isBadObject reports whether the store works, but an object is damaged or missing.
func isBadObject(err error) bool {
	if err == nil {
		return false
	}
	cause := objects.Cause(err)
	return cause == tierstatus.Damaged || cause == tierstatus.Missing
}

// manifest returns a segment's manifest, from the cache if possible.
func (x *indexes) manifest(ctx context.Context, s *remote.Segment) (m *objects.Manifest, err error) {
	key := indexKey{s.ID, manifestPart}
	if m, ok := x.get(key).(*objects.Manifest); ok {
		return m, nil
	}
	const unknownSize = 0 // withScratch raises it to minScratch
	err = x.withScratch(ctx, unknownSize, func() (err error) {
		m, err = x.store.Manifest(ctx, s)
		return err
	})
	if err != nil {
		return nil, err
	}
	x.put(key, m, m.MemoryBytes())
	return m, nil
}

// read downloads an index and passes it to the function parse. It reserves scratch memory of twice the index's size: one half for the
// download, and one half for what parse allocates. If the segment has no such index, parse gets nil.
func (x *indexes) read(ctx context.Context, s *remote.Segment, kind objects.IndexKind, parse func([]byte) error) error {
	m, err := x.manifest(ctx, s)
	if err != nil {
		return err
	}
	if m.IndexSize(kind) <= 0 {
		return parse(nil)
	}
	err = x.withScratch(ctx, 2*m.IndexSize(kind), func() error {
		index, err := x.store.ReadIndex(ctx, s, m, kind)
		if err != nil {
			return err
		}
		return parse(index)
	})
	x.forgetIfBadObject(s, err)
	return err
}
