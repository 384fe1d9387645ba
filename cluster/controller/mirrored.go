package controller

import (
	"context"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// RaiseLeaderEpochs gives partitions at least these leader epochs. Leaders and ISRs stay. It skips partitions that have no
// leader. The error is kerr.NotController, or that of ctx.
func (c *Controller) RaiseLeaderEpochs(ctx context.Context, epochs map[protocol.TopicPartition]int32) error {
	for chunk := range slices.Chunk(slices.Collect(maps.Keys(epochs)), writeChunk) { // elections go on in between
		_, err := runInLoop(ctx, c, func(t *term) (struct{}, error) { return struct{}{}, t.elector.raiseEpochs(chunk, epochs) })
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
	return e.writer.update(partitions, func(p *partition) (zkmeta.PartitionState, bool) {
		next := p.state
		next.LeaderEpoch = epochs[p.TopicPartition]
		return next, next.LeaderEpoch > p.state.LeaderEpoch
	}, func(b *brokerUpdates, p *partition) { b.addLeaderAndISR(p, p.assignment.Replicas, false) })
}
