package controller

import (
	"context"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// RaiseLeaderEpochs raises the leader epochs of partitions to at least the given values. A mirror needs this: it copies batches
// with the leader epochs of another cluster, and the partition's own epoch must stay above those.
//
// Leaders and ISRs do not change, and partitions without a leader are skipped. The error is kerr.NotController, or that of ctx.
func (c *Controller) RaiseLeaderEpochs(ctx context.Context, epochs map[protocol.TopicPartition]int32) error {
	// The loop gets one chunk at a time, so that it can hold elections in between.
	for chunk := range slices.Chunk(slices.Collect(maps.Keys(epochs)), writeChunk) {
		_, err := runInLoop(ctx, c, func(t *term) (struct{}, error) {
			err := t.elector.raiseEpochs(chunk, epochs)
			return struct{}{}, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (e *elector) raiseEpochs(names []protocol.TopicPartition, epochs map[protocol.TopicPartition]int32) error {
	var partitions []*partition
	for _, tp := range names {
		if p, known := e.st.partition(tp); known && p.status == statusOnline {
			partitions = append(partitions, p)
		}
	}
	sortPartitions(partitions)
	raise := func(p *partition) (_ zkmeta.PartitionState, changed bool) {
		next := p.state
		next.LeaderEpoch = epochs[p.TopicPartition]
		return next, next.LeaderEpoch > p.state.LeaderEpoch
	}
	return e.writer.update(partitions, raise, (*brokerUpdates).announce)
}
