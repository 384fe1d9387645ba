package source

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Watched describes a topic of this cluster for which Ends reads the end offsets at the source.
type Watched struct {
	ID         protocol.TopicID
	Epochs     []int32 // our leader epochs, by partition
	CopiedEnds []int64 // the offsets at which the copy has ended, by partition; nil unless the topic is promoted
}

// Ends returns the source's log end offsets by topic and partition, or −1 where they are unknown. They include records that
// only the leader has, because these may have been acknowledged.
//
// For a promoted topic, the result is compared with Watched.CopiedEnds, to count the source's records that we lack. Ends therefore
// subtracts any records that the source has copied from us.
//
// Ends leaves out the topics that the source has deleted or replaced. It asks for each topic by name, so that a missing
// permission is not mistaken for a deletion.
func (c *Client) Ends(ctx context.Context, topics map[string]Watched) (map[string][]int64, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	m, err := c.metadata(ctx, c.send, slices.Collect(maps.Keys(topics)))
	if err != nil {
		return nil, err
	}
	present := map[string]Topic{}
	for name, local := range topics {
		t := m.Topics[name]
		isDeleted := errors.Is(t.Err, errMissing)
		isReplaced := !t.IsOriginalOf(local.ID) // the source's topic has another id
		if !isDeleted && !isReplaced {
			present[name] = t
		}
	}
	ends := unknownOffsets(present)
	logs := c.availableLogs(ctx, present)
	for tp, l := range logs {
		// availableLogs asks where the source's current leader epoch ends. So l.EpochEnd is the log end offset, or −1 if unknown.
		ends[tp.Topic][tp.Partition] = max(l.HighWatermark, l.EpochEnd)
	}
	for tp, parts := range c.findOurRecords(ctx, maps.Keys(logs), topics, present) {
		topicEnds := ends[tp.Topic]
		topicEnds[tp.Partition] = topics[tp.Topic].subtractOurRecords(tp.Partition, topicEnds[tp.Partition], parts)
	}
	return ends, nil
}

// Starts returns the log start offsets of the topics in m by partition, or −1.
func (c *Client) Starts(ctx context.Context, m *Metadata) map[string][]int64 {
	starts := unknownOffsets(m.Topics)
	for tp, l := range c.availableLogs(ctx, m.Topics) {
		starts[tp.Topic][tp.Partition] = l.Start
	}
	return starts
}

// unknownOffsets returns −1 for every partition of the topics.
func unknownOffsets(topics map[string]Topic) map[string][]int64 {
	offsets := map[string][]int64{}
	for name, t := range topics {
		// A topic whose metadata has failed has no partitions. It gets one −1, so that it counts as unknown, and not as empty.
		offsets[name] = slices.Repeat([]int64{-1}, max(len(t.Leaders), 1))
	}
	return offsets
}

// availableLogs asks the source about all partitions of the topics, and returns the results that have no error.
func (c *Client) availableLogs(ctx context.Context, topics map[string]Topic) map[protocol.TopicPartition]Log {
	queries := map[protocol.TopicPartition]LogQuery{}
	for name, t := range topics {
		for i, leader := range t.Leaders {
			if leader.Address != "" {
				queries[protocol.TopicPartition{Topic: name, Partition: int32(i)}] = QueryAtEpoch(leader.Epoch)
			}
		}
	}
	if len(queries) == 0 {
		return nil
	}
	results, _ := queryLogs(ctx, c.send, queries) // each result has the error, too
	maps.DeleteFunc(results, func(_ protocol.TopicPartition, l Log) bool { return l.Err != nil })
	return results
}
