package simulator

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Produce writes the values to each of the first partitions. The test fails unless all are acknowledged. The client
// must have the manual partitioner.
func Produce(t *testing.T, c *kgo.Client, topic string, partitions int32, values ...string) {
	t.Helper()
	for p := range partitions {
		for _, v := range values {
			r := &kgo.Record{Topic: topic, Partition: p, Value: []byte(v)}
			if err := c.ProduceSync(t.Context(), r).FirstErr(); err != nil {
				t.Fatalf("produce to %s-%d: %v", topic, p, err)
			}
		}
	}
}

// Consume reads a partition from its start until it has n records.
func Consume(t *testing.T, h *Host, topic string, partition int32, n int) []string {
	t.Helper()
	c := h.Client(t, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}))
	defer c.Close()
	var values []string
	for len(values) < n {
		fetches := c.PollFetches(t.Context())
		if err := fetches.Err(); err != nil {
			t.Fatalf("consume %s-%d: %v", topic, partition, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if r.Offset != int64(len(values)) {
				t.Fatalf("%s-%d: record at offset %d, want %d", topic, partition, r.Offset, len(values))
			}
			values = append(values, string(r.Value))
		})
	}
	return values
}
