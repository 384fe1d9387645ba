package admin

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ListLogs returns the start and end offsets of topics, like the function [ListLogs]. But it leaves out the partitions in w,
// which are not served while they wait for replicas. Their leaders would refuse the request, and the client would repeat it
// until its timeout. details must have the metadata of the topics.
func (w Waits) ListLogs(ctx context.Context, client *kgo.Client, details kadm.TopicDetails, topics ...string) Logs {
	if len(w) == 0 {
		return ListLogs(ctx, kadm.NewClient(client), topics...)
	}
	served := map[string][]int32{}
	for _, topic := range topics {
		for _, p := range details[topic].Partitions {
			if p.Leader >= 0 && w.Of(topic, p.Partition) == nil {
				served[topic] = append(served[topic], p.Partition)
			}
		}
	}
	if len(served) == 0 {
		return Logs{}
	}
	offsets, errs := AskAll([]int64{Earliest, Latest}, func(timestamp int64) (Offsets, error) {
		return ListOffsets(ctx, client, served, timestamp, ReadUncommitted)
	})
	return Logs{Starts: offsets[0].listed(), Ends: offsets[1].listed(), Err: errors.Join(errs...)}
}

func (o Offsets) listed() kadm.ListedOffsets {
	listed := kadm.ListedOffsets{}
	for topic, offsets := range o {
		listed[topic] = map[int32]kadm.ListedOffset{}
		for partition, offset := range offsets {
			listed[topic][partition] = kadm.ListedOffset{Topic: topic, Partition: partition, Offset: offset}
		}
	}
	return listed
}
