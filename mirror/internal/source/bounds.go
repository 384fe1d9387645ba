package source

import (
	"context"
	"maps"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Bounds returns the logs of some partitions, which have these topic ids here. Each has its own error.
func (c *Client) Bounds(ctx context.Context, ids map[protocol.TopicPartition]protocol.TopicID) (map[protocol.TopicPartition]Log, error) {
	var topics []string
	for tp := range ids {
		topics = append(topics, tp.Topic)
	}
	m, err := c.Metadata(ctx, topics)
	if err != nil {
		return nil, err
	}
	all, queries := map[protocol.TopicPartition]Log{}, map[protocol.TopicPartition]LogQuery{}
	for tp, id := range ids {
		leader, err := m.Leader(tp, id)
		if err != nil {
			all[tp] = Log{Err: err}
			continue
		}
		queries[tp] = LogQuery{leader.Epoch, leader.Epoch}
	}
	if len(queries) > 0 {
		found, _ := logs(ctx, c.send, queries) // each result has the error, too
		maps.Copy(all, found)
	}
	return all, nil
}
