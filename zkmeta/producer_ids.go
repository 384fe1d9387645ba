package zkmeta

import (
	"context"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// NextProducerIDBlock allocates the next block of producer ids for a broker. If the response
// to the write is lost, the block may be skipped. No id is allocated twice.
func (c *Cluster) NextProducerIDBlock(ctx context.Context, brokerID int32) (ProducerIDBlock, error) {
	return c.allocateProducerIDs(ctx, brokerID, func(last *ProducerIDBlock) (ProducerIDBlock, error) { return last.next(brokerID) })
}

// MoveProducerIDs makes the cluster continue its producer ids at a random id above MovedProducerIDs, which no cluster reaches by
// counting from 0. A mirror needs this, so that new ids differ from those in the batches that it copies from another cluster.
// The ids are moved only once.
//
// The result old is a bound: all ids from before the move are below it. If this call makes the move, old is the first id that
// was still unused. If an earlier call has made it, old is MovedProducerIDs.
func (c *Cluster) MoveProducerIDs(ctx context.Context, brokerID int32) (old int64, err error) {
	_, err = c.allocateProducerIDs(ctx, brokerID, func(last *ProducerIDBlock) (ProducerIDBlock, error) {
		block, err := last.next(brokerID)
		old = min(block.First, MovedProducerIDs)
		if old < MovedProducerIDs { // not moved yet
			block.First = RandomProducerID()
			block.Last = block.First + ProducerIDBlockSize - 1
		}
		return block, err
	})
	return old, err
}

// allocateProducerIDs stores the block that the function next returns. That function gets the last allocated block, or nil.
func (c *Cluster) allocateProducerIDs(ctx context.Context, brokerID int32,
	next func(last *ProducerIDBlock) (ProducerIDBlock, error),
) (ProducerIDBlock, error) {
	fail := func(err error) (ProducerIDBlock, error) {
		return ProducerIDBlock{}, fmt.Errorf("allocate producer ids for broker %d: %w", brokerID, err)
	}
	for {
		r, err := c.doOne(ctx, session.Get(ProducerIDBlockPath, nil))
		if errors.Is(err, session.ErrNoNode) {
			if err := c.ensurePath(ctx, ProducerIDBlockPath); err != nil {
				return fail(err)
			}
			continue // read the new, empty node
		}
		if err != nil {
			return fail(err)
		}
		var last *ProducerIDBlock
		if r.Data != nil {
			block, err := DecodeProducerIDBlock(r.Data)
			if err != nil {
				return fail(err)
			}
			last = &block
		}
		block, err := next(last)
		if err != nil {
			return fail(err)
		}
		data, err := block.Encode()
		if err != nil {
			return fail(err)
		}
		_, err = c.doOne(ctx, session.Set(ProducerIDBlockPath, data, r.Stat.Version))
		switch {
		case err == nil:
			return block, nil
		case errors.Is(err, session.ErrBadVersion):
			// Another broker has allocated this block, or our own write succeeded and its
			// response was lost. Take the next block.
		default:
			return fail(err)
		}
	}
}
