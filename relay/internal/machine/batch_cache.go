package machine

import (
	"cmp"
	"slices"
	"sort"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// batchCache keeps the batches that a relay partition has read last, decompressed.
//
// It has two generations. New batches go into the young one. A rotation drops the old generation, and makes the young one old.
// Batches leave the cache for three reasons:
//
//   - Size: the generations rotate when the young one is full (rotateIfFull before each batch, addBuffer after each read).
//   - Age: they rotate when the young one is generationMS old (expire).
//   - Memory: makeRoomForLargeBatch drops the old generation early, and shrink drops nearly everything.
type batchCache struct {
	young, old   generation
	youngSinceMS int64 // when the young generation's age starts to count; 0 until expire sets it

	// retired has the buffers of dropped generations. Records in them may be in use until the current call of Machine.Step ends, so
	// they are reused only then.
	retired      [][]byte
	retiredBytes int

	// hasWastefulBatch means that a batch takes much memory and serves few reads. The Step then ends with a call of shrink.
	hasWastefulBatch bool
}

const (
	// A generation is full at this size or number of batches.
	generationBytes   = 4 << 20
	generationBatches = 2048
	// generationMS is the age at which a generation is replaced. A partition with little traffic
	// therefore keeps few batches, and an idle one none.
	generationMS = 500
	// A decompressed batch is wasteful if it exceeds wastefulBytes with at most wastefulRecords records.
	wastefulBytes   = LargePayload
	wastefulRecords = 8
	// maxRetired limits the bytes of the retired buffers.
	maxRetired = 2 * generationBytes
)

// generation is a set of batches that leave the cache together.
type generation struct {
	ends    []int64 // the end offset of each batch, ascending; kept apart so that a search touches little memory
	batches []*indexedBatch
	// buffers has the memory that Log.Read has filled. Uncompressed batches point into it. A buffer is added after all its
	// batches, so it is in their generation or in a younger one, and does not leave the cache before them.
	buffers [][]byte
	bytes   int
}

func (g *generation) find(offset int64) *indexedBatch {
	i := sort.Search(len(g.ends), func(i int) bool { return g.ends[i] > offset })
	if i == len(g.ends) || g.batches[i].base > offset {
		return nil
	}
	return g.batches[i]
}

func (c *batchCache) bytes() int { return c.young.bytes + c.old.bytes }

// find returns the batch that has an offset, or nil.
func (c *batchCache) find(offset int64) *indexedBatch {
	if o := c.young.find(offset); o != nil {
		return o
	}
	return c.old.find(offset)
}

// add adds a batch to the young generation.
func (c *batchCache) add(b *indexedBatch) {
	g := &c.young
	i, _ := slices.BinarySearch(g.ends, b.end)
	g.ends = slices.Insert(g.ends, i, b.end)
	g.batches = slices.Insert(g.batches, i, b)
	pointsIntoBuffer := !b.broken && b.codec == record.None // a compressed or unreadable (broken) batch has memory of its own
	if pointsIntoBuffer {                                   // addBuffer counts its memory
		return
	}
	g.bytes += len(b.payload)
	if len(b.payload) > wastefulBytes && b.len() <= wastefulRecords {
		c.hasWastefulBatch = true
	}
}

// addBuffer takes over the buffer of a read, after its batches have been added.
func (c *batchCache) addBuffer(buf []byte) {
	c.young.buffers = append(c.young.buffers, buf)
	c.young.bytes += cap(buf)
	if c.young.bytes >= generationBytes {
		c.rotate()
	}
}

// makeRoomForLargeBatch drops the old generation if it is large too, so that the cache does not hold both.
func (c *batchCache) makeRoomForLargeBatch() {
	if c.old.bytes > LargePayload {
		c.retire(&c.old)
	}
}

func (c *batchCache) rotateIfFull() {
	if c.young.bytes >= generationBytes || len(c.young.batches) >= generationBatches {
		c.rotate()
	}
}

// rotate drops the old generation, and makes the young one old.
func (c *batchCache) rotate() {
	c.retire(&c.old)
	c.old = c.young
	c.young = generation{}
	c.youngSinceMS = 0
}

// retire empties a generation. Its buffers are recycled at the end of the Step.
func (c *batchCache) retire(g *generation) {
	for _, buf := range g.buffers {
		c.retiredBytes += cap(buf)
		if c.retiredBytes <= maxRetired { // further buffers are left to the garbage collector
			c.retired = append(c.retired, buf)
		}
	}
	*g = generation{}
}

// expire replaces a generation that is too old, and recycles retired buffers. It must be called
// last in a Step.
func (c *batchCache) expire(nowMS int64, e *Effects) {
	clockWentBack := nowMS < c.youngSinceMS
	if c.youngSinceMS != 0 && (nowMS-c.youngSinceMS >= generationMS || clockWentBack) {
		c.rotate()
	}
	for _, buf := range c.retired {
		Recycle(buf)
	}
	c.retired = nil
	c.retiredBytes = 0
	// While the cache has anything, ask for another Step, so that it also empties in an idle partition.
	// The old generation can have batches but no bytes, because their buffer may be in a younger generation.
	isEmpty := c.bytes() == 0 && len(c.old.batches) == 0
	if !isEmpty {
		c.youngSinceMS = cmp.Or(c.youngSinceMS, nowMS)
		e.wakeAt(c.youngSinceMS + generationMS)
	}
}

// shrink empties the cache, except for the batch that the relay is in the middle of reading. nextReadOffset identifies that
// batch. If the batch was decompressed, it is kept only if it is small (maxKeptBytes), because each of many partitions could keep
// one. The buffers are not retired for reuse, as the kept batch may still refer to one of them.
func (c *batchCache) shrink(nextReadOffset int64) {
	current := c.find(nextReadOffset)
	c.young = generation{}
	c.old = generation{}
	c.youngSinceMS = 0
	c.hasWastefulBatch = false
	isPartlyRead := current != nil && current.base < nextReadOffset
	if isPartlyRead && (current.codec == record.None || len(current.payload) <= maxKeptBytes) {
		c.young = generation{ends: []int64{current.end}, batches: []*indexedBatch{current}, bytes: len(current.payload)}
	}
}
