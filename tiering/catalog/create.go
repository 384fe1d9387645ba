package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config/internaltopic"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// TopicCreator creates __remote_log_metadata. That happens when the first tiered partition needs it. At the first start it
// would be too early, because most brokers of a new cluster are still missing.
type TopicCreator struct {
	Settings  remoteconfig.Metadata
	ZooKeeper *zkmeta.Topics
	Topics    *topics.Manager
	View      *cluster.View
}

// Ensure implements Config.Topic: it returns the topic's id and number of partitions, and creates the topic if it is missing.
// tiered is the partition that needs the topic.
func (c TopicCreator) Ensure(ctx context.Context, tiered protocol.TopicPartition) (id protocol.TopicID, partitions int32, err error) {
	id, partitions, err = c.read(ctx)
	if err == nil {
		return id, partitions, nil
	}
	if !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return id, partitions, err
	}
	// The topic is missing. Its number of replicas depends on the live brokers, so wait until this broker has learned of them.
	view, err := c.View.Wait(ctx, func(s *cluster.Snapshot) bool { return len(s.Brokers()) > 0 })
	if err != nil {
		return id, 0, err
	}
	const validateOnly = false
	results := c.Topics.Create(ctx, []topics.CreateRequest{c.request(view, tiered)}, writeTimeout, validateOnly)
	err = results[0].Err
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) { // another broker may have been faster
		return id, 0, fmt.Errorf("create it as rlmm.config.remote.log.metadata.topic.* says: %w", err)
	}
	return c.read(ctx)
}

func (c TopicCreator) read(ctx context.Context) (protocol.TopicID, int32, error) {
	found, err := c.ZooKeeper.Assignments(ctx, []string{remoteconfig.MetadataTopicName}, nil)
	if err != nil {
		return protocol.TopicID{}, 0, err
	}
	return found[0].ID, int32(len(found[0].Partitions)), found[0].Err
}

// request returns the request that creates the topic. Unless the settings say otherwise, it asks for three replicas, or for
// one on each broker of a smaller cluster.
func (c TopicCreator) request(view *cluster.Snapshot, tiered protocol.TopicPartition) topics.CreateRequest {
	brokers := len(view.Brokers())
	// The view lacks the brokers that are down. The cluster has at least as many brokers as the tiered partition has replicas.
	if p, ok := view.Partition(tiered); ok {
		brokers = max(brokers, len(p.Replicas))
	}
	replicas := cmp.Or(c.Settings.Replicas, int16(internaltopic.Replicas(brokers)))
	return topics.CreateRequest{
		Name: remoteconfig.MetadataTopicName, Partitions: c.Settings.Partitions, ReplicationFactor: replicas,
		Configs: []topics.ConfigOp{
			{Name: "cleanup.policy", Value: new("delete")},
			{Name: "retention.ms", Value: new(strconv.FormatInt(c.Settings.RetentionMS, 10))},
			{Name: "retention.bytes", Value: new("-1")},
			{Name: "min.insync.replicas", Value: new(strconv.Itoa(int(min(replicas, 2))))},
			{Name: "unclean.leader.election.enable", Value: new("false")},
			{Name: remoteconfig.TopicEnable, Value: new("false")},
		},
	}
}
