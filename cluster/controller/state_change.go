package controller

import (
	"slices"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/updatemetadata"
	"github.com/gracchus-mq/gracchus/internal/lists"
)

// stateChange has new states of partitions of one topic, for UpdateMetadata requests. The controller encodes them once. A change
// is immutable, so all outboxes share it. It is never divided between requests: a broker that knows only some partitions of a new
// topic would tell clients that the others do not exist.
type stateChange struct {
	number     int64 // a sequence number from state.updateNumber; a later change has a higher one
	topic      *topic
	partitions updatemetadata.Partitions
	// replicas are the replicas of these partitions. An outbox uses them to send a broker its LeaderAndIsr before this change.
	replicas []hostedPartition
	// hasNewPartition is set if a partition has leader epoch 0, as new partitions do. Such a change does not queue behind the waiting changes
	// of older topics, because a client waits for a new partition. The flag has no effect on deletions, which have their own queue.
	hasNewPartition bool
}

type hostedPartition struct{ broker, partition int32 }

// changesOf encodes the current states of partitions, in one change for each topic. The changes of topics that are being
// deleted are returned separately.
func (s *state) changesOf(partitions []*partition) (changed, deleted []*stateChange) {
	byTopic := map[*topic]*stateChange{}
	for _, p := range partitions {
		deleting := s.deletions[p.Topic] != nil
		c := byTopic[p.topic]
		if c == nil {
			c = &stateChange{number: s.updateNumber, topic: p.topic}
			byTopic[p.topic] = c
			if deleting {
				p.topic.gone.Store(true) // the outboxes then drop the topic's older changes, which would bring it back
				deleted = append(deleted, c)
			} else {
				changed = append(changed, c)
			}
		}
		c.add(s.describe(p), deleting)
	}
	return changed, deleted
}

// add encodes the state of one partition. If its topic is being deleted, the state gets the special leader id that makes brokers
// forget the partition.
func (c *stateChange) add(p cluster.Partition, deleting bool) {
	if deleting {
		p.Leader = cluster.LeaderDuringDelete
		p.LeaderEpoch = 0
		p.PartitionEpoch = 0
	}
	c.partitions.Add(&p)
	if p.LeaderEpoch == 0 {
		c.hasNewPartition = true
	}
	for _, id := range p.Replicas {
		c.replicas = append(c.replicas, hostedPartition{id, p.ID})
	}
}

func (s *state) describe(p *partition) cluster.Partition {
	offline := func(id int32) bool { return !s.online(id, p.TopicPartition) }
	described := cluster.Partition{
		ID:              p.Partition,
		Leader:          p.state.Leader,
		LeaderEpoch:     p.state.LeaderEpoch,
		PartitionEpoch:  p.zkVersion,
		ControllerEpoch: p.state.ControllerEpoch,
		Replicas:        p.assignment.Replicas,
		ISR:             p.state.ISR,
		ELR:             p.state.ELR,
		AfterUnclean:    p.state.AfterUnclean,
	}
	if slices.ContainsFunc(p.assignment.Replicas, offline) {
		described.OfflineReplicas = lists.Filter(p.assignment.Replicas, offline)
	}
	return described
}

// encodeChanges joins changes for one request, in which each topic appears once.
func encodeChanges(changes []*stateChange) updatemetadata.Topics {
	const topicBytes = 24 // the estimated size of an encoded topic, without its name and its partitions
	var topics []*topic
	byTopic := make(map[*topic][]updatemetadata.Partitions, len(changes))
	size := 0
	for _, c := range changes {
		if byTopic[c.topic] == nil {
			topics = append(topics, c.topic)
			size += topicBytes + len(c.topic.name)
		}
		byTopic[c.topic] = append(byTopic[c.topic], c.partitions)
		size += len(c.partitions.Bytes)
	}
	encoded := updatemetadata.Topics{Bytes: make([]byte, 0, size)}
	for _, t := range topics {
		encoded.Add(t.name, t.id, byTopic[t]...)
	}
	return encoded
}
