package source

import (
	"context"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Bounds returns the logs of some partitions, which have these topic ids here. It leaves out those that it cannot read.
func (c *Client) Bounds(ctx context.Context, ids map[protocol.TopicPartition]protocol.TopicID) map[protocol.TopicPartition]Log {
	topics := map[string]bool{}
	for tp := range ids {
		topics[tp.Topic] = true
	}
	m, err := c.Metadata(ctx, slices.Collect(maps.Keys(topics)))
	if err != nil {
		return nil
	}
	queries := map[protocol.TopicPartition]LogQuery{}
	for tp, id := range ids {
		leader, err := m.Leader(tp, id)
		if err == nil {
			queries[tp] = LogQuery{leader.Epoch, leader.Epoch}
		}
	}
	return c.readable(ctx, queries)
}
