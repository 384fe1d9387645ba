package replica

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config"
)

// This file builds a follower's Fetch requests. In a session (KIP-227), a request names only the partitions whose position has
// changed (s.changed), and those that have left the session (s.forgotten).

// request returns the next request. It is valid until the next call.
func (s *fetchSession) request(broker int32, brokerEpoch int64, settings *config.Replication) *kmsg.FetchRequest {
	req := &s.req
	req.Version = maxFetchVersion
	if s.useTopicNames {
		req.Version = maxFetchVersionWithNames
	}
	req.ReplicaID = broker
	req.ReplicaState = kmsg.FetchRequestReplicaState{ID: broker, Epoch: brokerEpoch}
	req.MaxWaitMillis = int32(settings.FetchWait.Milliseconds())
	req.MinBytes = settings.FetchMinBytes
	req.MaxBytes = settings.ResponseMaxBytes
	req.SessionID = s.id
	req.SessionEpoch = s.epoch
	s.largest = max(s.largest, s.numChanged+len(s.forgotten))
	s.shrink()
	s.addChanged(settings.FetchMaxBytes)
	s.addForgotten()
	return req
}

// addChanged adds the partitions whose state the leader does not know yet.
func (s *fetchSession) addChanged(maxBytes int32) {
	req := &s.req
	req.Topics = req.Topics[:0]
	clear(s.topics)
	for i, fp := range s.changed {
		s.changed[i] = nil
		if !fp.inNextRequest {
			continue // it has left the session since, or an earlier entry has put it into this request
		}
		fp.inNextRequest = false
		fp.sentPosition = fp.role.position()
		if !fp.inSession {
			fp.inSession = true
			s.size++
			// After a change of role, the same partition is removed and added. The request must not tell the leader to forget it.
			delete(s.forgotten, fp.target)
		}
		q := kmsg.NewFetchRequestTopicPartition()
		q.Partition = fp.target.partition
		q.CurrentLeaderEpoch = fp.sentPosition.leaderEpoch
		q.FetchOffset = fp.sentPosition.offset
		q.LastFetchedEpoch = fp.sentPosition.lastEpoch
		q.LogStartOffset = fp.sentPosition.start
		q.PartitionMaxBytes = maxBytes
		t := s.topicOf(fp)
		t.Partitions = append(t.Partitions, q)
	}
	s.changed = s.changed[:0]
	s.numChanged = 0
}

// topicOf returns the request's entry for a partition's topic. Entries and their lists are
// reused.
func (s *fetchSession) topicOf(fp *fetchedPartition) *kmsg.FetchRequestTopic {
	topics := s.req.Topics
	n, ok := s.topics[fp.target.topicKey]
	if !ok {
		n = len(topics)
		s.topics[fp.target.topicKey] = n
		if n < cap(topics) {
			topics = topics[:n+1] // unlike append, this keeps the old entry with the buffer of its Partitions
		} else {
			topics = append(topics, kmsg.FetchRequestTopic{})
		}
		t := &topics[n]
		t.Topic = fp.partition.tp.Topic
		t.TopicID = fp.target.id
		t.Partitions = t.Partitions[:0]
		s.req.Topics = topics
	}
	return &topics[n]
}

// addForgotten adds the partitions to remove from the session. A new session has none.
func (s *fetchSession) addForgotten() {
	req := &s.req
	req.ForgottenTopics = nil
	if len(s.forgotten) == 0 {
		return
	}
	if s.epoch != sessionInitial {
		indexes := map[topicKey]int{}
		for target := range s.forgotten {
			i, known := indexes[target.topicKey]
			if !known {
				i = len(req.ForgottenTopics)
				indexes[target.topicKey] = i
				entry := kmsg.FetchRequestForgottenTopic{Topic: target.topic, TopicID: target.id}
				req.ForgottenTopics = append(req.ForgottenTopics, entry)
			}
			t := &req.ForgottenTopics[i]
			t.Partitions = append(t.Partitions, target.partition)
		}
	}
	clear(s.forgotten)
}

// manyPartitions is the number of partitions from which a request counts as large.
const manyPartitions = 1000

// shrink frees the buffers that an earlier large request has left, once the next request names no partition. The requests after
// a start or a fail-over name all partitions, and neither a map nor a slice shrinks by itself.
func (s *fetchSession) shrink() {
	if s.largest < manyPartitions || s.numChanged > 0 || len(s.forgotten) > 0 {
		return
	}
	s.largest = 0
	s.changed = nil
	s.req.Topics = nil
	s.forgotten = map[fetchTarget]struct{}{}
	s.topics = map[topicKey]int{}
}

// The versions of the requests that a follower sends. Except for maxFetchVersionWithNames, they are the highest versions that
// inter.broker.protocol.version 3.9 allows.
const (
	maxFetchVersionWithNames       = 12 // the last version of Fetch that identifies topics by name instead of id
	maxFetchVersion                = 17
	maxListOffsetsVersion          = 9
	maxOffsetForLeaderEpochVersion = 4
)
