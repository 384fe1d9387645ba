package newtopic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
)

// CreateColocated is like CreateAll, but gives the topics the leaders of the topic model. That may be one of them.
// The topics also get its size, as far as the flags give none.
func (c Creator) CreateColocated(ctx context.Context, names []string, model string) error {
	if i := slices.Index(names, model); i >= 0 {
		if err := c.CreateAll(ctx, []string{model}, nil); err != nil {
			return err
		}
		names = slices.Delete(slices.Clone(names), i, i+1)
	}
	if len(names) == 0 {
		return nil
	}
	if c.Size.Partitions > 0 { // the brokers refuse a number that is too large, before it takes memory here
		if err := c.Validate(ctx, names, nil, "", nil); err != nil {
			return err
		}
	}
	for _, name := range names {
		if err := c.createColocated(ctx, name, model); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
	}
	Await(ctx, c.Cluster, names)
	return nil
}

// Colocated returns the request for a topic with the leaders of the topic model.
func Colocated(ctx context.Context, client *kgo.Client, name, model string, size Size) (kmsg.CreateTopicsRequestTopic, error) {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	metadata, err := admin.Metadata(ctx, client, model)
	if err != nil {
		return topic, err
	}
	assignment, err := size.assignLike(metadata)
	for i, replicas := range assignment {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: replicas})
	}
	return topic, err
}

// assignLike returns the replicas of each partition of a new topic. They repeat those of the only topic in the metadata, in the
// same order. So both topics also get the same leader when a broker fails.
func (s Size) assignLike(metadata *kmsg.MetadataResponse) ([][]int32, error) {
	if len(metadata.Topics) != 1 {
		return nil, errors.New("the broker has not described the topic whose leaders the new topics get; repeat the command")
	}
	model := metadata.Topics[0]
	if len(model.Partitions) == 0 {
		return nil, explain.For(cmp.Or[error](kerr.ErrorForCode(model.ErrorCode), kerr.LeaderNotAvailable), "", "topic %s", *model.Topic)
	}
	partitions := slices.SortedFunc(slices.Values(model.Partitions), func(a, b kmsg.MetadataResponseTopicPartition) int {
		return cmp.Compare(a.Partition, b.Partition)
	})
	count, replicas := int(s.Partitions), int(s.Replicas)
	if count < 0 {
		count = len(partitions)
	}
	if replicas < 0 {
		replicas = fewestReplicas(partitions)
	}
	assignment := make([][]int32, count)
	for i := range assignment {
		brokers := slices.Clone(partitions[i%len(partitions)].Replicas)
		for j := range metadata.Brokers {
			if id := metadata.Brokers[(i+j)%len(metadata.Brokers)].NodeID; !slices.Contains(brokers, id) {
				brokers = append(brokers, id)
			}
		}
		if len(brokers) < replicas {
			return nil, fmt.Errorf("--replication-factor %d is larger than the number of available brokers, %d", replicas, len(brokers))
		}
		assignment[i] = brokers[:replicas]
	}
	return assignment, nil
}

// fewestReplicas returns the replication factor of a topic with partitions. A partition that moves has more replicas.
func fewestReplicas(partitions []kmsg.MetadataResponseTopicPartition) int {
	n := len(partitions[0].Replicas)
	for _, p := range partitions {
		n = min(n, len(p.Replicas))
	}
	return n
}

func (c Creator) createColocated(ctx context.Context, name, model string) error {
	topic, err := Colocated(ctx, c.Cluster, name, model, c.Size)
	if err != nil {
		return err
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, c.Cluster)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		if err := explain.Code(t.ErrorCode, t.ErrorMessage, "topic %s", name); err != nil {
			return err
		}
		size := kadm.CreateTopicResponse{NumPartitions: t.NumPartitions, ReplicationFactor: t.ReplicationFactor}
		fmt.Fprintf(c.Out, "created topic %s%s\n", name, SizeText(size))
	}
	return nil
}
