package newtopic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
)

// Colocated returns the request for a new topic whose partitions have the same leaders as those of an existing topic, the
// "model". Where size has −1, the new topic gets the model's number of partitions or replicas.
func Colocated(ctx context.Context, client *kgo.Client, name, model string, size Size) (kmsg.CreateTopicsRequestTopic, error) {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1} // an explicit assignment requires −1
	metadata, err := admin.Metadata(ctx, client, model)
	if err != nil {
		return topic, err
	}
	assignment, err := size.assignLike(metadata)
	if err != nil {
		return topic, err
	}
	for i, replicas := range assignment {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: replicas})
	}
	return topic, nil
}

// assignLike returns the replicas of each partition of a new topic. metadata has one topic, the model. Each partition gets the
// replicas of a partition of the model, in the same order, so that both also get the same new leader when a broker fails.
func (s Size) assignLike(metadata *kmsg.MetadataResponse) ([][]int32, error) {
	if len(metadata.Topics) != 1 {
		return nil, errors.New("the broker has not described the topic whose leaders the new topics get; try again")
	}
	model := metadata.Topics[0]
	if len(model.Partitions) == 0 { // the model does not exist, or is not ready yet
		err := kerr.ErrorForCode(model.ErrorCode)
		if err == nil {
			err = kerr.LeaderNotAvailable
		}
		return nil, explain.For(err, "", "topic %s", *model.Topic)
	}
	partitions := slices.SortedFunc(slices.Values(model.Partitions), func(a, b kmsg.MetadataResponseTopicPartition) int {
		return cmp.Compare(a.Partition, b.Partition)
	})
	s = s.like(partitions)
	count, replicas := int(s.Partitions), int(s.Replicas)
	assignment := make([][]int32, count)
	for i := range assignment {
		brokers := slices.Clone(partitions[i%len(partitions)].Replicas)
		// Append the remaining brokers, in case the new topic has more replicas than the model. Partition i begins with the
		// broker at index i, so that these additional replicas do not all go to the same broker.
		for j := range metadata.Brokers {
			if id := metadata.Brokers[(i+j)%len(metadata.Brokers)].NodeID; !slices.Contains(brokers, id) {
				brokers = append(brokers, id)
			}
		}
		if len(brokers) < replicas {
			return nil, fmt.Errorf("the replication factor %d is larger than the number of available brokers, %d", replicas, len(brokers))
		}
		assignment[i] = brokers[:replicas]
	}
	return assignment, nil
}

// Like returns the size with each −1 replaced by the model's number of partitions or replicas. If the model does not exist, the
// size stays as it is.
func (s Size) Like(ctx context.Context, client *kgo.Client, model string) (Size, error) {
	metadata, err := admin.Metadata(ctx, client, model)
	if err != nil {
		return s, err
	}
	for _, t := range metadata.Topics {
		if len(t.Partitions) > 0 {
			s = s.like(t.Partitions)
		}
	}
	return s, nil
}

func (s Size) like(partitions []kmsg.MetadataResponseTopicPartition) Size {
	if s.Partitions < 0 {
		s.Partitions = int32(len(partitions))
	}
	if s.Replicas < 0 {
		s.Replicas = int16(admin.ReplicationFactor(partitions))
	}
	return s
}
