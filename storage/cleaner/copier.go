package cleaner

import (
	"bytes"
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// copier is the second half of a compaction pass. It writes one new segment for a group of segments, without the records
// that are obsolete. The first half has filled pass.keys, the map from each key to its newest offset.
//
// The method copyBatch gets each batch, and appends what stays of it to the buffer c.out. The method flush writes that buffer.
type copier struct {
	*pass               // has the log, the key map and the buffers
	txns  *transactions // tracks the transactions of the batches so far
	// The old (legacy) message formats cannot store when a tombstone expires. Their tombstones are removed if their segment was last
	// written before legacyHorizon.
	legacyHorizon time.Time

	to        *commitlog.Replacement       // the new segment
	producers map[int64]producersLastBatch // by producer id
	differs   bool                         // the new segment differs from the old ones
	// retainLegacy is true if the current segment was written after legacyHorizon, so that its legacy tombstones stay.
	retainLegacy bool

	// dropped is the header of the previous batch, if that batch was removed. hasDropped says whether it is set. If the batch
	// turns out to be the end of the old segments, appendEnd puts its header back.
	dropped    [record.HeaderSize]byte
	hasDropped bool
}

// run copies the segments into a new one, and replaces them with it.
func (c *copier) run(ctx context.Context, compaction *commitlog.Compaction, segments []commitlog.Sealed) (err error) {
	if c.to, err = compaction.Replace(segments); err != nil {
		return err
	}
	defer c.to.Discard()
	c.txns.onAbortKept = c.to.AddAborted // the aborted transactions that stay go into the new segment's index
	var modified time.Time
	var size int64
	for _, s := range segments {
		if modified, err = s.Modified(); err != nil {
			return err
		}
		c.retainLegacy = modified.After(c.legacyHorizon)
		aborted, err := c.log.Reader.AbortedTransactions(s.BaseOffset, s.NextOffset)
		if err != nil {
			return err
		}
		c.txns.addAborted(aborted)
		if err := c.copySegment(ctx, s); err != nil {
			return err
		}
		size += s.Size
	}
	if c.hasDropped {
		c.appendEnd()
	}
	if err := c.flush(ctx); err != nil {
		return err
	}
	c.stats.Segments += len(segments)
	c.stats.BytesRead += size
	c.stats.BytesRetained += c.to.Size()
	if len(segments) == 1 && !c.differs {
		return nil // the new segment is the same as the old one
	}
	c.stats.Replaced += len(segments)
	return c.to.Finish(modified)
}

func (c *copier) copySegment(ctx context.Context, s commitlog.Sealed) error {
	return c.eachBatch(ctx, s, s.BaseOffset, func(b record.Batch, lastOffset int64) (more bool, err error) {
		if err := c.copyBatch(b, lastOffset); err != nil {
			return false, err
		}
		if len(c.out) >= c.chunkBytes() {
			return true, c.flush(ctx)
		}
		return true, nil
	})
}

// copyBatch appends to c.out what stays of a batch: records, an empty header, or nothing.
func (c *copier) copyBatch(b record.Batch, lastOffset int64) error {
	if c.hasDropped { // another batch follows the one that was removed, so appendEnd will not put that one back
		c.hasDropped = false
		c.differs = true
	}
	kept, err := c.appendNeededRecords(b)
	if err != nil {
		return err
	}
	c.stats.RecordsRetained += int64(kept.Records)
	batchDiffers := false
	switch {
	case kept.Records > 0:
		batchDiffers = !kept.Whole
	case b.Magic() < 2: // the old formats have no empty batches, so nothing is left
		batchDiffers = true
	case c.producerNeeds(b, lastOffset), c.coordinatorNeeds(b): // only the header stays
		c.out = record.AppendEmpty(c.out, b)
		batchDiffers = b.Count() > 0
	default:
		// Remove the batch, but remember its header. That is no difference yet, because appendEnd may put the same header back.
		copy(c.dropped[:], b)
		c.hasDropped = true
	}
	c.differs = c.differs || batchDiffers
	return nil
}

// appendEnd is called if the last batch of the old segments was removed. It appends an empty batch, so that the new
// segment ends at the same offset. Otherwise the log could lose its end, or segments would seem to be missing.
//
// The empty batch is normally a "filler" without a producer. With a producer it would belong to a transaction, whose marker could
// then not be removed.
//
// The exception is the very last batch of the compacted part of the log, which ends at c.limit. It keeps its producer, as in Kafka.
// A later compaction has a higher limit, and treats it like any other batch.
func (c *copier) appendEnd() {
	start := len(c.out)
	dropped := record.Batch(c.dropped[:])
	if dropped.NextOffset() == c.limit {
		c.out = record.AppendEmpty(c.out, dropped)
	} else {
		c.out = record.AppendFiller(c.out, dropped)
	}
	if !bytes.Equal(c.out[start:], dropped) { // they are equal if an earlier compaction has left this empty batch
		c.differs = true
	}
}

func (c *copier) flush(ctx context.Context) error {
	if len(c.out) == 0 {
		return nil
	}
	if err := c.to.Append(c.out); err != nil {
		return err
	}
	n := len(c.out)
	c.out = c.out[:0]
	if cap(c.out) > 4*c.chunkBytes() { // a huge batch has grown the buffer far beyond the usual size of a write, so free it
		c.out = nil
	}
	return c.account(ctx, n) // may wait for the cleaner's limit of bytes per second
}

// producersLastBatch is a producer's newest batch. A restart rebuilds the producer's state from it. So
// the batch must stay while the producer has a state.
type producersLastBatch struct {
	offset int64 // the batch's last offset, or −1 if the producer's state has no batch and depends only on a marker
	epoch  int16
}

func lastBatches(states []producerstate.Producer) map[int64]producersLastBatch {
	producers := make(map[int64]producersLastBatch, len(states))
	for _, p := range states {
		last := producersLastBatch{offset: -1, epoch: p.Epoch}
		if b, ok := p.LastBatch(); ok {
			last.offset = b.LastOffset
		}
		producers[p.ID] = last
	}
	return producers
}

// producerNeeds reports whether its producer's state depends on this batch.
func (c *copier) producerNeeds(b record.Batch, lastOffset int64) bool {
	p, ok := c.producers[b.ProducerID()]
	switch {
	case !ok || !b.HasProducerID():
		return false
	case p.offset >= 0:
		return lastOffset == p.offset
	}
	// The producer's state has no batch of records, and depends only on a marker of its current epoch.
	return b.IsControl() && b.ProducerEpoch() == p.epoch
}

// coordinatorNeeds reports whether a batch is a gap of __transaction_state. It tells each later coordinator that the records before
// it may be outdated.
func (c *copier) coordinatorNeeds(b record.Batch) bool {
	return b.IsGap() && c.log.Partition().Topic == protocol.TransactionStateTopic
}
