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

// MoveProducerIDs makes the cluster continue its producer ids at a random id above a threshold, the constant MovedProducerIDs. No
// cluster reaches it by counting from 0. A mirror needs this, so that new ids differ from those in the batches that it copies from
// another cluster. The ids are moved only once.
//
// All ids from before the move are below oldIDsBelow. If this call makes the move, that is the first id that was still unused. If an
// earlier call has made it, that is the threshold. After an error it means nothing.
func (c *Cluster) MoveProducerIDs(ctx context.Context, brokerID int32) (oldIDsBelow int64, err error) {
	const threshold = MovedProducerIDs
	_, err = c.allocateProducerIDs(ctx, brokerID, func(last *ProducerIDBlock) (ProducerIDBlock, error) {
		block, err := last.next(brokerID)
		oldIDsBelow = min(block.First, threshold)
		if block.First < threshold {
			block.First = RandomProducerID()
			block.Last = block.First + ProducerIDBlockSize - 1
		}
		return block, err
	})
	return oldIDsBelow, err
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
			continue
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
