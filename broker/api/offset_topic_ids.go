package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// firstOffsetsByID is the first version of OffsetCommit and OffsetFetch that names topics by id. Offsets are
// stored by name, so the handlers look the names up first. An unknown id gets the name "".
const firstOffsetsByID = 10

func nameOfTopic(s *cluster.Snapshot, id protocol.TopicID) string {
	if t, known := s.TopicByID(id); known {
		return t.Name
	}
	return ""
}

// authorizeOffsets decides for each topic of an OffsetCommit or OffsetFetch request whether the sender may do op. It allows
// a topic with an unknown id without a check, so that the topic gets the error UNKNOWN_TOPIC_ID.
func authorizeOffsets[T any](r *server.Request, op acl.Operation, list []T, name func(*T) string) server.Verdict {
	if r.Header.Version < firstOffsetsByID || !r.Restricted() { // there are no ids, or no ACLs apply
		return authorizeAll(r, op, acl.Topic, list, name)
	}
	v := make(server.Verdict, len(list))
	for i := range list {
		topic := name(&list[i])
		hasUnknownID := topic == ""
		v[i] = hasUnknownID || authorizeOne(r, op, acl.Topic, topic)
	}
	return v
}

// nameCommittedTopics sets the names of the topics in a request, if it has their ids.
func nameCommittedTopics(s *cluster.Snapshot, req *kmsg.OffsetCommitRequest) {
	if req.Version < firstOffsetsByID {
		return
	}
	for i := range req.Topics {
		req.Topics[i].Topic = nameOfTopic(s, req.Topics[i].TopicID)
	}
}

// nameFetchedTopics sets the names of the topics in a request that has their ids.
func nameFetchedTopics(s *cluster.Snapshot, q *kmsg.OffsetFetchRequestGroup) {
	for i := range q.Topics {
		q.Topics[i].Topic = nameOfTopic(s, q.Topics[i].TopicID)
	}
}

// identifyFetchedTopics sets the topic ids in an OffsetFetch response. If the request asks for all offsets of the group, it leaves
// out the topics that have no id, because the response could not name them. It moves the topics that are unknown or not authorized
// to the end, as Kafka 4.3 does.
func identifyFetchedTopics(s *cluster.Snapshot, q *kmsg.OffsetFetchRequestGroup, out *kmsg.OffsetFetchResponseGroup) {
	wantsAll := q.Topics == nil // otherwise the response has the request's topics, in the same order
	for i := range out.Topics {
		t := &out.Topics[i]
		if wantsAll {
			if topic, known := s.Topic(t.Topic); known {
				t.TopicID = topic.ID
			}
			continue
		}
		t.TopicID = q.Topics[i].TopicID
		if t.Topic == "" { // the id is unknown
			refuseOffsets(t, kerr.UnknownTopicID.Code)
		}
	}
	if wantsAll {
		hasNoID := func(t kmsg.OffsetFetchResponseGroupTopic) bool { return protocol.TopicID(t.TopicID).IsZero() }
		out.Topics = slices.DeleteFunc(out.Topics, hasNoID)
	}
	var served, refused []kmsg.OffsetFetchResponseGroupTopic
	for _, t := range out.Topics {
		if isRefused(&t) {
			refused = append(refused, t)
		} else {
			served = append(served, t)
		}
	}
	out.Topics = append(served, refused...)
}

// isRefused reports whether a topic is unknown or hidden from the sender. All its partitions then have the same error.
func isRefused(t *kmsg.OffsetFetchResponseGroupTopic) bool {
	if len(t.Partitions) == 0 {
		return false
	}
	code := t.Partitions[0].ErrorCode
	return code == kerr.UnknownTopicID.Code || code == kerr.TopicAuthorizationFailed.Code
}

func refuseOffsets(t *kmsg.OffsetFetchResponseGroupTopic, code int16) {
	const requireStable = false
	for j := range t.Partitions {
		t.Partitions[j] = committed(t.Partitions[j].Partition, &group.CommittedOffset{OffsetValue: noCommitted}, requireStable)
		t.Partitions[j].ErrorCode = code
	}
}
