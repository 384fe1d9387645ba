package verify

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// cursor steps through the batches of a log, up to the offset end. The "end" of a batch (endOf) is the offset after its last record.
type cursor struct {
	read      ReadFunc                                             // returns the bytes of some batches from an offset on
	aborted   func(from, to int64) ([]commitlog.AbortedTxn, error) // lists aborted transactions; nil for the source's log
	next, end int64                                                // the offset of the next read, and the offset at which the cursor stops

	batches    []record.Batch                   // the batches of the last read that are not taken yet
	byProducer map[int64][]commitlog.AbortedTxn // the aborted transactions that overlap the last read
}

// peek returns the next batch, or nil at the end.
func (c *cursor) peek() (record.Batch, error) {
	if len(c.batches) == 0 && c.next < c.end {
		if err := c.fill(); err != nil {
			return nil, err
		}
	}
	if len(c.batches) == 0 || endOf(c.batches[0]) > c.end {
		return nil, nil
	}
	return c.batches[0], nil
}

// takeAt removes and returns the next batch if it has this end, and returns nil otherwise. The batch is valid until the next peek.
func (c *cursor) takeAt(end int64) record.Batch {
	if len(c.batches) == 0 || endOf(c.batches[0]) != end {
		return nil
	}
	b := c.batches[0]
	c.batches = c.batches[1:]
	return b
}

// fill reads the next batches, and the aborted transactions that overlap them.
func (c *cursor) fill() error {
	from := c.next
	rest, err := c.read(from)
	for err == nil && len(rest) > 0 {
		var b record.Batch
		b, rest, err = record.NextEntry(rest)
		if err == nil && endOf(b) > c.next { // skip a batch that lies wholly before the wanted offset
			c.batches = append(c.batches, b)
			c.next = endOf(b)
		}
	}
	switch {
	case err != nil && !errors.Is(err, record.ErrTruncated): // ErrTruncated is harmless: the next read gets that batch again
		return err
	case c.next == from:
		return fmt.Errorf("a read at offset %d has brought no batch", from)
	case c.aborted == nil:
		return nil
	}
	txns, err := c.aborted(from, c.next)
	c.byProducer = map[int64][]commitlog.AbortedTxn{}
	for _, t := range txns {
		c.byProducer[t.ProducerID] = append(c.byProducer[t.ProducerID], t)
	}
	return err
}

// isAborted reports whether a batch of the last read has records of an aborted transaction.
func (c *cursor) isAborted(b record.Batch) bool {
	if !isTransactional(b) || isMarker(b) {
		return false
	}
	return slices.ContainsFunc(c.byProducer[b.ProducerID()], func(t commitlog.AbortedTxn) bool {
		return t.FirstOffset <= b.LastOffset() && b.BaseOffset() < t.LastOffset
	})
}

// endOf returns the offset after a batch. nil, which is the end of a log, sorts after all batches.
func endOf(b record.Batch) int64 {
	if b == nil {
		return math.MaxInt64
	}
	return record.EntryEnd(b)
}
