package broker

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/targettopic"
)

// deadLetterTopics checks and creates the dead letter topics of queues.
type deadLetterTopics struct {
	groups *dynconfig.GroupConfigs
	view   *cluster.View
	topics *topics.Manager
}

// prepare returns nil if topic exists and accepts dead letters. It creates a missing topic if the broker's settings allow that.
// source is the topic that the dead letters come from.
func (d deadLetterTopics) prepare(ctx context.Context, topic, source string) error {
	err := d.groups.CheckDeadLetterTarget(ctx, topic)
	if err == nil {
		return nil
	}
	mayCreate := errors.Is(err, kerr.UnknownTopicOrPartition) && d.groups.Limits.DeadLetters.AutoCreate
	if !mayCreate {
		return err
	}
	request, err := d.requestFor(ctx, topic, source)
	if err != nil {
		return err
	}
	const (
		waitForLeaders = 2 * time.Second
		validateOnly   = false
	)
	results := d.topics.Create(ctx, []topics.CreateRequest{request}, waitForLeaders, validateOnly)
	if errors.Is(results[0].Err, kerr.TopicAlreadyExists) { // another broker has created it meanwhile, so check it again
		return d.groups.CheckDeadLetterTarget(ctx, topic)
	}
	return results[0].Err
}

// requestFor returns the request that creates a dead letter topic. The topic inherits the replication factor and a few settings
// (targettopic.Names) of its source, so that it is as durable. If fewer brokers are alive than the source has replicas, the request
// fails and the dead letters wait.
func (d deadLetterTopics) requestFor(ctx context.Context, topic, source string) (topics.CreateRequest, error) {
	request := topics.CreateRequest{Name: topic, Partitions: -1, ByBroker: true}
	t, known := d.view.Snapshot().Topic(source)
	if !known || len(t.Partitions) == 0 {
		return request, fmt.Errorf("topic %s: %w", source, kerr.UnknownTopicOrPartition)
	}
	// Take the lowest number of replicas of any partition, because a partition has additional ones during a reassignment.
	replicas := math.MaxInt16
	for _, partition := range t.Partitions {
		replicas = min(replicas, len(partition.Replicas))
	}
	request.ReplicationFactor = int16(replicas)
	overrides, err := d.topics.Configs(ctx, []string{source})
	if err != nil {
		return request, err
	}
	ofSource := overrides[0]
	if ofSource.Err != nil {
		return request, ofSource.Err
	}
	settings := targettopic.Inherit(ofSource.Values, replicas)
	settings[groupconfig.TopicEnable] = "true" // the topic accepts dead letters
	for name, value := range settings {
		request.Configs = append(request.Configs, topics.ConfigOp{Name: name, Value: &value})
	}
	return request, nil
}
