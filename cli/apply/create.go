package apply

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/declared"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
)

// topicsPerRequest keeps a creation well within the time of one step.
const topicsPerRequest = 100

// creationSteps returns the steps that validate and create topics.
func (t target) creationSteps(topics []declared.NewTopic) (steps []step) {
	for batch := range validationBatches(topics) {
		steps = append(steps, step{validate: func(ctx context.Context) error { return t.create(ctx, batch, true) }})
	}
	independent := slices.IndexFunc(topics, func(n declared.NewTopic) bool { return n.Relay || n.LeadersOf != "" })
	if independent < 0 {
		independent = len(topics)
	}
	batches := slices.Collect(slices.Chunk(topics[:independent], topicsPerRequest))
	for _, batch := range slices.AppendSeq(batches, slices.Chunk(topics[independent:], 1)) {
		steps = append(steps, step{execute: func(ctx context.Context) error { return t.create(ctx, batch, false) }})
	}
	return steps
}

// validationBatches cuts topics into requests. A relay topic may name new topics, which must then come before it in its request.
func validationBatches(topics []declared.NewTopic) iter.Seq[[]declared.NewTopic] {
	ordinary := map[string]declared.NewTopic{}
	for _, n := range topics {
		if !n.Relay {
			ordinary[n.Name] = n
		}
	}
	return func(yield func([]declared.NewTopic) bool) {
		for batch := range slices.Chunk(topics, topicsPerRequest) {
			named := map[string]declared.NewTopic{}
			for _, n := range batch {
				for _, name := range n.Names {
					if target, isNew := ordinary[name]; isNew {
						named[name] = target
					}
				}
			}
			for _, n := range batch {
				delete(named, n.Name)
			}
			if !yield(append(slices.Collect(maps.Values(named)), batch...)) {
				return
			}
		}
	}
}

// create creates topics, and waits until the brokers know them.
func (t target) create(ctx context.Context, topics []declared.NewTopic, validateOnly bool) (err error) {
	req := kmsg.CreateTopicsRequest{TimeoutMillis: int32(min(t.timeout, time.Hour).Milliseconds()), ValidateOnly: validateOnly}
	var names []string
	for _, n := range topics {
		size := newtopic.Size{Partitions: int32(cmp.Or(n.Partitions, -1)), Replicas: int16(cmp.Or(n.Replicas, -1))}
		topic := kmsg.CreateTopicsRequestTopic{Topic: n.Name, NumPartitions: size.Partitions, ReplicationFactor: size.Replicas}
		if n.LeadersOf != "" && !validateOnly {
			if topic, err = newtopic.Colocated(ctx, t.Client.Client, n.Name, n.LeadersOf, size); err != nil {
				return err
			}
		}
		for _, s := range n.Settings {
			topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: s.Name, Value: s.After})
		}
		req.Topics, names = append(req.Topics, topic), append(names, n.Name)
	}
	resp, err := req.RequestWith(ctx, t)
	if err != nil {
		return err
	}
	errs := map[string]error{}
	for _, r := range resp.Topics {
		// A retry or another run may have created the topic. The comparison at the end shows whether it is right.
		if r.ErrorCode != kerr.TopicAlreadyExists.Code {
			errs[r.Topic] = explain.Code(r.ErrorCode, r.ErrorMessage, "topic %s", r.Topic)
		}
	}
	for _, name := range names {
		err = cmp.Or(err, errs[name]) // a later error may only follow from the first
	}
	if err == nil && !validateOnly {
		newtopic.Await(ctx, t.Client.Client, names)
	}
	return err
}
