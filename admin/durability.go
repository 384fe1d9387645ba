package admin

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/targettopic"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// DescribeDurability describes topics that get dead letters or forwarded records, and the sources of those records. Callers use
// it to check that the records are as safe there as in their sources. found has the number of replicas and the durability
// settings of each named topic, as far as the user may see them. missing is true for the topics that do not exist.
func DescribeDurability(
	ctx context.Context, from kmsg.Requestor, names []string,
) (found map[string]targettopic.Topic, missing map[string]bool, err error) {
	if len(names) == 0 {
		return nil, nil, nil
	}
	resp, err := Metadata(ctx, from, names...)
	if err != nil {
		return nil, nil, err
	}
	described, _ := describeTopics(ctx, from, names, targettopic.Names()...) // after an error, some settings stay unknown
	missing = map[string]bool{}
	found = map[string]targettopic.Topic{}
	for _, t := range resp.Topics {
		name := text.OrEmpty(t.Topic)
		topic := targettopic.Topic{Settings: valuesOf(described[name]), Overrides: map[string]string{}}
		for _, p := range t.Partitions { // take the lowest number, because a partition has more replicas during a reassignment
			if topic.Replicas == 0 || len(p.Replicas) < topic.Replicas {
				topic.Replicas = len(p.Replicas)
			}
		}
		for _, c := range described[name].Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				topic.Overrides[c.Name] = text.OrEmpty(c.Value)
			}
		}
		missing[name] = t.ErrorCode == kerr.UnknownTopicOrPartition.Code
		found[name] = topic
	}
	return found, missing, nil
}

// AddLetterSafety sets DeadLetterTopicLacks in each queue whose dead letter topic is less durable than the topics that the
// queue reads. It sets nothing if the brokers do not respond within the time patience.
func AddLetterSafety(ctx context.Context, from kmsg.Requestor, queues []diagnose.Queue, patience time.Duration) {
	var names []string
	for i := range queues {
		if q := &queues[i]; q.DeadLetterTopic != "" {
			names = append(append(names, q.DeadLetterTopic), q.Topics()...)
		}
	}
	slices.Sort(names)
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	found, _, _ := DescribeDurability(ctx, from, slices.Compact(names))
	for i := range queues {
		q := &queues[i]
		required := targettopic.Strongest(found, q.Topics()) // the safest value of each setting among the queue's topics
		q.DeadLetterTopicLacks = targettopic.LacksSafety(required, found[q.DeadLetterTopic])
	}
}
