package api

import (
	"slices"
	"sync"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// topicBlockCount is the number of blocks into which the cache divides the topics. A topic's block is cluster.NameShard of its name.
const topicBlockCount = cluster.Shards

// MetadataCache has the encoded topics for the responses about all topics. All clients share them, whatever their
// rights are, and a response is copied from here while it is sent (metadata_all.go). A client therefore takes almost no
// memory, however large the cluster is.
//
// The topics are divided into blocks by their names. After a change of a partition, only its block is encoded again. When the
// cache is full, it drops the encodings that were used least recently. It encodes such a block again if a response still
// needs it. The cache is safe for concurrent use.
type MetadataCache struct {
	view  *cluster.View
	limit int64
	full  budget.Shortages // counts how often a block was dropped for lack of room

	mu       sync.Mutex // also held while a block is encoded, because concurrent requests need the same one
	snapshot *cluster.Snapshot
	blocks   *[topicBlockCount]*topicBlock // the blocks of snapshot; the array is replaced, never changed
	encoded  map[blockFormat]*encodedBlock
	bytes    int64
	uses     uint64 // counts the calls of encode; it is the clock for encodedBlock.lastUse
	scratch  []byte

	// These bound the old metadata that slow responses keep alive; see metadata_cache_update.go.
	replacedBytes int64                   // the total memory of all topics and blocks that were ever replaced
	sending       map[*allTopics]struct{} // the responses that are being sent
}

// topicBlock is the topics of one block. It is immutable, and the cache finds its encodings by its pointer. An encoding also depends
// on the brokers: it names a partition's leader only if the client can reach that broker. A change of the brokers therefore
// replaces every block.
type topicBlock struct{ topics []*cluster.Topic }

// blockFormat is the key of an encoded block. It has everything that the encoding depends on.
type blockFormat struct {
	block      *topicBlock
	listener   string
	version    int16
	operations bool // the response includes the authorized operations
}

type encodedBlock struct {
	bytes     []byte
	topicEnds []int32 // the position in bytes after each topic
	lastUse   uint64  // the cache's mutex guards it; the rest is immutable
}

// size returns the memory in bytes.
func (e *encodedBlock) size() int64 { return int64(len(e.bytes) + 4*len(e.topicEnds)) }

// NewMetadataCache returns a cache of the topics in a view, with at most limit bytes.
func NewMetadataCache(view *cluster.View, limit int64) *MetadataCache {
	return &MetadataCache{
		view:     view,
		limit:    limit,
		snapshot: cluster.NewView().Snapshot(), // empty, so that the first response finds all topics changed
		blocks:   new([topicBlockCount]*topicBlock),
		encoded:  map[blockFormat]*encodedBlock{},
		sending:  map[*allTopics]struct{}{},
	}
}

// Budgets returns the use of the cache. It counts as full when it drops a block.
func (c *MetadataCache) Budgets() []budget.Usage {
	c.mu.Lock()
	defer c.mu.Unlock()
	return []budget.Usage{c.full.Usage("metadata_cache", c.limit, c.bytes)}
}

// encode returns a block as w writes it, from the cache if possible. All clients share the result, so w must not apply any
// client's ACLs: w.sender must be nil.
func (c *MetadataCache) encode(w metadataWriter, block *topicBlock) *encodedBlock {
	const lastDistinctVersion = 10 // later versions of Metadata encode a topic as version 10 does, so they share its cache entries
	format := blockFormat{block: block, listener: w.listener, version: min(w.version, lastDistinctVersion), operations: w.topicOperations}
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.encoded[format]
	if e == nil {
		e = c.encodeNew(w, block)
		c.makeRoom(e.size())
		c.encoded[format] = e
		c.bytes += e.size()
	}
	c.uses++
	e.lastUse = c.uses
	return e
}

func (c *MetadataCache) encodeNew(w metadataWriter, block *topicBlock) *encodedBlock {
	b, ends := c.scratch[:0], make([]int32, len(block.topics))
	for i, t := range block.topics {
		b = w.topic(b, t)
		ends[i] = int32(len(b))
	}
	c.scratch = b
	return &encodedBlock{bytes: slices.Clone(b), topicEnds: ends}
}

// makeRoom drops the blocks that were used least recently, until n more bytes fit or none is left.
func (c *MetadataCache) makeRoom(n int64) {
	for c.bytes+n > c.limit && len(c.encoded) > 0 {
		var oldest blockFormat
		lastUse := c.uses + 1 // later than all uses
		for format, e := range c.encoded {
			if e.lastUse < lastUse {
				oldest = format
				lastUse = e.lastUse
			}
		}
		c.drop(oldest)
		c.full.CountRefusal()
	}
}

func (c *MetadataCache) drop(format blockFormat) {
	c.bytes -= c.encoded[format].size()
	delete(c.encoded, format)
}
