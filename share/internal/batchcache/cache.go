// Package batchcache keeps decoded batches, so that many fetches from one batch decode it once.
package batchcache

import (
	"container/list"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

const (
	// IdleTime is how long an unused batch stays at least. It goes within twice that time.
	IdleTime = 10 * time.Second
	// maxLoads limits the batches that are read and decoded at the same time.
	maxLoads = 4
	// entryBytes is the memory of an entry without its records.
	entryBytes = 512
)

// Key names a batch. Compaction changes the size or the checksum.
type Key[O comparable] struct {
	Owner      O
	LastOffset int64
	Size       int
	CRC        uint32
}

// Batch is the result of decoding a batch. Nobody may change it.
type Batch struct {
	record.Decoded
	Err error // why the batch cannot be decoded
}

type entry[O comparable] struct {
	key   Key[O]
	batch *Batch
	used  bool // since the last sweep
}

// Cache keeps the batches that were used last. It is safe for concurrent use.
type Cache[O comparable] struct {
	limit int64
	loads chan struct{}

	mu      sync.Mutex
	entries map[Key[O]]*list.Element
	order   list.List // of *entry, the one that was used last first
	bytes   int64
	timer   *time.Timer // nil if no sweep is due
}

// New returns a cache of at most limit bytes. A single batch may exceed the limit: otherwise each fetch
// would decode it again.
func New[O comparable](limit int64) *Cache[O] {
	return &Cache[O]{limit: limit, loads: make(chan struct{}, maxLoads), entries: map[Key[O]]*list.Element{}}
}

// Get returns a batch. If the cache lacks it, Get calls read and decodes the result. The error is that of read.
func (c *Cache[O]) Get(key Key[O], maxDecompressed int, read func() ([]byte, error)) (*Batch, error) {
	if b := c.find(key); b != nil {
		return b, nil
	}
	c.loads <- struct{}{}
	defer func() { <-c.loads }()
	data, err := read()
	if err != nil {
		return nil, err
	}
	b := new(Batch)
	if b.Err = b.Decode(data, maxDecompressed); b.Err != nil {
		b.Decoded = record.Decoded{}
	}
	c.add(key, b)
	return b, nil
}

func (c *Cache[O]) find(key Key[O]) *Batch {
	c.mu.Lock()
	defer c.mu.Unlock()
	element := c.entries[key]
	if element == nil {
		return nil
	}
	c.order.MoveToFront(element)
	e := element.Value.(*entry[O])
	e.used = true
	return e.batch
}

func (c *Cache[O]) add(key Key[O], b *Batch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries[key] != nil {
		return
	}
	c.entries[key] = c.order.PushFront(&entry[O]{key, b, true})
	c.bytes += entryBytes + int64(b.Bytes())
	for c.bytes > c.limit && c.order.Len() > 1 {
		c.remove(c.order.Back())
	}
	if c.timer == nil {
		c.timer = time.AfterFunc(IdleTime, c.sweep)
	}
}

func (c *Cache[O]) remove(element *list.Element) {
	e := c.order.Remove(element).(*entry[O])
	delete(c.entries, e.key)
	c.bytes -= entryBytes + int64(e.batch.Bytes())
}

// sweep removes the batches that nobody has used since the last sweep.
func (c *Cache[O]) sweep() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, element := range c.entries {
		e := element.Value.(*entry[O])
		if !e.used {
			c.remove(element)
		}
		e.used = false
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
	for key, element := range c.entries {
		if key.Owner == owner {
			c.remove(element)
		}
	}
}

// Bytes returns the memory of the batches.
func (c *Cache[O]) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}
