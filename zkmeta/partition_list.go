package zkmeta

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Several znodes have a list of partitions in this form: {"version":1,"partitions":[{"topic":"orders","partition":0}]}.

// partitionEntry is one element of the "partitions" list in notifications and in requests
// of admin tools.
type partitionEntry struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

func encodePartitionList(partitions []protocol.TopicPartition) ([]byte, error) {
	entries := make([]partitionEntry, len(partitions))
	for i, tp := range partitions {
		if tp.Topic == "" || tp.Partition < 0 {
			return nil, fmt.Errorf("%q is not a valid partition", tp)
		}
		entries[i] = partitionEntry{tp.Topic, tp.Partition}
	}
	return encodeJSON(struct {
		Version    int              `json:"version"`
		Partitions []partitionEntry `json:"partitions"`
	}{Version: 1, Partitions: entries})
}

// readPartitionList decodes such a list.
func readPartitionList(r reader) []protocol.TopicPartition {
	entries := field[[]object](r, "partitions")
	partitions := make([]protocol.TopicPartition, len(entries))
	for i, entry := range entries {
		partitions[i] = readPartitionEntry(r.nested(entry))
	}
	return partitions
}

func readPartitionEntry(r reader) protocol.TopicPartition {
	tp := protocol.TopicPartition{Topic: field[string](r, "topic"), Partition: field[int32](r, "partition")}
	if tp.Topic == "" || tp.Partition < 0 {
		r.failf("an entry has no valid partition")
	}
	return tp
}
