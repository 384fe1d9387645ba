package source

import (
	"context"
	"maps"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Bounds returns the log start offsets and high watermarks of some partitions in the source. The keys of ids are the partitions.
// The values are their topic ids in this cluster, which equal the source's unless the topic was deleted and created again there.
// That case, like any other error of a single partition, is reported in its Log.Err.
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
		queries[tp] = QueryAtEpoch(leader.Epoch)
	}
	if len(queries) > 0 {
		found, _ := queryLogs(ctx, c.send, queries) // if the request fails, each Log in found has that error
		maps.Copy(all, found)
	}
	return all, nil
}
