package apply

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/declared"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/internal/lists"
)

// create creates a batch of the plan's new topics, or only validates them. mutate calls the function again with the names that the
// controller has deferred.
func (r *run) create(ctx context.Context, topics []declared.NewTopic, validateOnly bool) error {
	var names []string
	for _, n := range topics {
		names = append(names, n.Name)
	}
	return r.mutate(ctx, names, validateOnly, func(ctx context.Context, names []string) (admin.Mutation, error) {
		batch := lists.Filter(topics, func(n declared.NewTopic) bool { return slices.Contains(names, n.Name) })
		if validateOnly {
			batch = withNewTargets(batch, r.plan.NewTopics)
		}
		req := &kmsg.CreateTopicsRequest{TimeoutMillis: int32(r.leaderWait().Milliseconds()), ValidateOnly: validateOnly}
		for _, n := range batch {
			topic, err := r.buildRequestTopic(ctx, n, validateOnly)
			if err != nil {
				return admin.Mutation{}, err
			}
			req.Topics = append(req.Topics, topic)
		}
		return admin.CreateTopics(ctx, r, req)
	})
}

// withNewTargets prepares a batch for a validation. The brokers refuse a relay topic if one of its targets is missing. A
// validation creates nothing, so a new target must be in the same request. withNewTargets finds such targets among all new
// topics, and puts them in front of the batch.
func withNewTargets(batch, all []declared.NewTopic) []declared.NewTopic {
	missingTargets := map[string]bool{} // the topics that the batch refers to, but does not have
	for _, n := range batch {
		relayTargets := n.OutputTopics
		for _, name := range relayTargets {
			missingTargets[name] = true
		}
	}
	for _, n := range batch {
		delete(missingTargets, n.Name)
	}
	if len(missingTargets) == 0 {
		return batch
	}
	var targets []declared.NewTopic
	for _, n := range all {
		if missingTargets[n.Name] {
			targets = append(targets, n)
		}
	}
	return append(targets, batch...)
}

// buildRequestTopic returns the part of a CreateTopics request for one topic. A size of -1 selects the brokers' default.
func (r *run) buildRequestTopic(
	ctx context.Context, n declared.NewTopic, validateOnly bool,
) (topic kmsg.CreateTopicsRequestTopic, err error) {
	size := newtopic.Size{Partitions: int32(cmp.Or(n.Partitions, -1)), Replicas: int16(cmp.Or(n.Replicas, -1))}
	topic = kmsg.CreateTopicsRequestTopic{Topic: n.Name, NumPartitions: size.Partitions, ReplicationFactor: size.Replicas}
	// n.LeadersOf names another topic whose leaders the new topic must share. That needs an explicit assignment of replicas, which
	// newtopic.Colocated makes. A validation skips this, because the other topic may not exist yet.
	if n.LeadersOf != "" && !validateOnly {
		topic, err = newtopic.Colocated(ctx, r.Client.Client, n.Name, n.LeadersOf, size)
		if err != nil {
			return topic, err
		}
	}
	for _, s := range n.Settings { // each is a change, and After is its new value
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: s.Name, Value: s.After})
	}
	return topic, nil
}

func (r *run) addPartitions(ctx context.Context, topics []declared.TopicChange, validateOnly bool) error {
	var names []string
	counts := map[string]int{}
	for _, t := range topics {
		names = append(names, t.Name)
		counts[t.Name] = t.Partitions
	}
	return r.mutate(ctx, names, validateOnly, func(ctx context.Context, names []string) (admin.Mutation, error) {
		change := admin.PartitionCounts{Counts: map[string]int{}, Wait: r.leaderWait(), ValidateOnly: validateOnly}
		for _, name := range names {
			change.Counts[name] = counts[name]
		}
		return change.Send(ctx, r)
	})
}

// leaderWait returns how long the controller may wait for new leaders. It is below --timeout, so the response arrives in time.
func (r *run) leaderWait() time.Duration { return min(r.timeout/2, time.Hour) }
