package topic

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/protocol"
)

// addEligibleLeaders adds the eligible leader replicas (KIP-966). Only under-replicated partitions can have any, so it asks only
// about their topics.
func addEligibleLeaders(ctx context.Context, from kmsg.Requestor, topics []Described) {
	var names []string
	for _, t := range topics {
		if slices.ContainsFunc(t.Partitions, describedPartition.underReplicated) {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return
	}
	eligible := admin.EligibleLeaders(ctx, from, names)
	for _, t := range topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			p.EligibleLeaders = eligible[protocol.TopicPartition{Topic: t.Name, Partition: p.Partition}]
		}
	}
}

func hasEligibleLeaders(t Described) bool {
	return slices.ContainsFunc(t.Partitions, func(p describedPartition) bool { return len(p.EligibleLeaders) > 0 })
}
