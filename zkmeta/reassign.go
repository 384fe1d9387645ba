package zkmeta

import (
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// ReassignPartitionsPath is the node with which tools before Kafka 2.4 request a
// reassignment. The controller removes finished partitions from it, and finally deletes it.
const ReassignPartitionsPath = "/admin/reassign_partitions"

// EncodeReassignment returns the node's data, sorted by partition. targets has the new replicas of each partition.
func EncodeReassignment(targets map[protocol.TopicPartition][]int32) ([]byte, error) {
	type entry struct {
		Topic     string  `json:"topic"`
		Partition int32   `json:"partition"`
		Replicas  []int32 `json:"replicas"`
	}
	entries := make([]entry, 0, len(targets))
	for _, tp := range slices.SortedFunc(maps.Keys(targets), protocol.TopicPartition.Compare) {
		entries = append(entries, entry{Topic: tp.Topic, Partition: tp.Partition, Replicas: orEmpty(targets[tp])})
	}
	return encodeJSON(struct {
		Version    int     `json:"version"`
		Partitions []entry `json:"partitions"`
	}{Version: 1, Partitions: entries})
}

// DecodeReassignment reads the node's data. As for Kafka's controller, an unknown key is an
// error. The error is a *MalformedError.
func DecodeReassignment(data []byte) (map[protocol.TopicPartition][]int32, error) {
	return decode(ReassignPartitionsPath, data, func(r reader) map[protocol.TopicPartition][]int32 {
		r.fail(r.onlyKeys("version", "partitions"))
		entries := field[[]object](r, "partitions")
		for _, e := range entries {
			r.fail(e.onlyKeys("topic", "partition", "replicas"))
		}
		targets := make(map[protocol.TopicPartition][]int32, len(entries))
		for _, e := range entries {
			tp := readPartitionEntry(r.nested(e))
			targets[tp] = r.nested(e).ids("replicas")
		}
		return targets
	})
}
