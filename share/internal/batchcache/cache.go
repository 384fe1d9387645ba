// Package batchcache keeps decoded batches, so that many fetches from one batch decode it once.
package batchcache

import (
	"container/list"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

const (
	// An unused batch is removed after one to two times IdleTime, or earlier if its memory is needed.
	IdleTime = 10 * time.Second
	// reuseAfter is the time after which the memory of an unused batch may be reused for the next batch of its owner.
	reuseAfter = 250 * time.Millisecond
	// entryBytes is the memory of an entry without its records.
	entryBytes = 512
)

// Key identifies a batch. Owner is the reader of one partition. Size and CRC tell a compacted batch from its original.
type Key[O comparable] struct {
	Owner      O
	LastOffset int64
	Size       int
	CRC        uint32
}

type entry[O comparable] struct {
	key          Key[O]
	batch        *Batch
	used         time.Time
	inAll, inOwn *list.Element // its elements in Cache.all and Cache.own
}

// Cache keeps the most recently used batches. It is safe for concurrent use by different owners.
type Cache[O comparable] struct {
	limit int64
	loads *budget.Slots // a semaphore for the batches that are being read and decoded

	mu      sync.Mutex
	entries map[Key[O]]*entry[O]
	all     list.List        // of *entry, most recently used first
	own     map[O]*list.List // such a list for each owner
	bytes   int64
	timer   *time.Timer // runs sweep; nil if no sweep is due
}

// New returns a cache of at most limit bytes. The newest batch is kept even if it exceeds the limit, because otherwise each fetch
// would decode it again. maxLoads limits the batches that are read and decoded at the same time.
func New[O comparable](limit int64, maxLoads int) *Cache[O] {
	return &Cache[O]{limit: limit, loads: budget.NewSlots(maxLoads), entries: map[Key[O]]*entry[O]{}, own: map[O]*list.List{}}
}

// Get returns a batch, which is valid until the owner's next call. If the cache lacks the batch, Get calls the function read to fill
// a buffer with its bytes, and decodes them. Get returns only that function's error; an error of decoding is in Batch.Err. The
// parameter start is the lowest offset that the owner still needs, so the memory of its batches below that offset can be reused.
func (c *Cache[O]) Get(key Key[O], start int64, maxDecompressed int, read func([]byte) error) (*Batch, error) {
	if b := c.find(key); b != nil {
		return b, nil
	}
	c.loads.Take()
	defer c.loads.Release()
	b := c.reuse(key.Owner, start)
	if err := b.load(key.Size, maxDecompressed, read); err != nil {
		return nil, err
	}
	c.add(key, b)
	return b, nil
}

func (c *Cache[O]) find(key Key[O]) *Batch {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e == nil {
		return nil
	}
	c.all.MoveToFront(e.inAll)
	c.own[key.Owner].MoveToFront(e.inOwn)
	e.used = time.Now()
	return e.batch
}

// reuse returns a Batch to decode into. Allocating fresh memory costs more than the decompression itself. So reuse takes the
// owner's least recently used batch out of the cache, if that batch is below start or has been unused for reuseAfter. Otherwise
// it returns a new one.
func (c *Cache[O]) reuse(owner O, start int64) *Batch {
	c.mu.Lock()
	defer c.mu.Unlock()
	if own := c.own[owner]; own != nil {
		oldest := own.Back().Value.(*entry[O])
		if oldest.key.LastOffset < start || time.Since(oldest.used) >= reuseAfter {
			c.remove(oldest)
			return oldest.batch
		}
	}
	return new(Batch)
}

// add inserts a batch, and evicts the least recently used others until the cache is within its limit.
func (c *Cache[O]) add(key Key[O], b *Batch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.own[key.Owner] == nil {
		c.own[key.Owner] = list.New()
	}
	e := &entry[O]{key: key, batch: b, used: time.Now()}
	e.inAll = c.all.PushFront(e)
	e.inOwn = c.own[key.Owner].PushFront(e)
	c.entries[key] = e
	c.bytes += entryBytes + int64(b.Bytes())
	for c.bytes > c.limit && c.all.Len() > 1 {
		c.remove(c.all.Back().Value.(*entry[O]))
	}
	if c.timer == nil {
		c.timer = time.AfterFunc(IdleTime, c.sweep)
	}
}

// remove removes an entry. The caller holds mu.
func (c *Cache[O]) remove(e *entry[O]) {
	own := c.own[e.key.Owner]
	own.Remove(e.inOwn)
	if own.Len() == 0 {
		delete(c.own, e.key.Owner)
	}
	c.all.Remove(e.inAll)
	delete(c.entries, e.key)
	c.bytes -= entryBytes + int64(e.batch.Bytes())
}

func (c *Cache[O]) sweep() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.entries {
		if time.Since(e.used) >= IdleTime {
			c.remove(e)
		}
	}
	c.timer = nil
	if len(c.entries) > 0 {
		c.timer = time.AfterFunc(IdleTime, c.sweep)
	}
}

// Drop removes the batches of an owner.
func (c *Cache[O]) Drop(owner O) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.own[owner] != nil {
		c.remove(c.own[owner].Back().Value.(*entry[O]))
	}
}

// Loads reports how much of maxLoads is in use, under this name.
func (c *Cache[O]) Loads(name string) budget.Usage { return c.loads.Usage(name) }

// Bytes returns the memory of the batches.
func (c *Cache[O]) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}
