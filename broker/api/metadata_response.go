package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// metadataWriter encodes Metadata responses directly from a snapshot. With many partitions,
// building kmsg structures first would be most of the work. Its methods append their fields to b, and return the result.
type metadataWriter struct {
	snapshot          *cluster.Snapshot
	listener          string // the listener of the request; a broker is reachable only if it has this listener too
	version           int16
	flexible          bool
	topicOperations   bool            // the client asks for the authorized operations
	clusterOperations int32           // noOperations if the client does not ask
	sender            *server.Request // tells the client's authorized operations; nil if the client is allowed everything
	failed            int16           // the error code of the first topic that has one, for the metrics
	refused           int16           // the top-level error code; only the method refusal sets it
}

// head writes the fields between the throttle time and the topics.
func (w *metadataWriter) head(b []byte, clusterID string) []byte {
	listed := 0
	for _, broker := range w.snapshot.Brokers() {
		if _, ok := broker.Endpoint(w.listener); ok {
			listed++
		}
	}
	b = wire.AppendArrayLen(b, listed, w.flexible)
	for _, broker := range w.snapshot.Brokers() {
		if e, ok := broker.Endpoint(w.listener); ok {
			b = w.broker(b, broker, e)
		}
	}
	return w.controller(b, &clusterID, w.snapshot.ControllerID())
}

func (w *metadataWriter) broker(b []byte, broker cluster.Broker, e cluster.Endpoint) []byte {
	b = wire.AppendInt32(b, broker.ID)
	b = wire.AppendString(b, e.Host, w.flexible)
	b = wire.AppendInt32(b, e.Port)
	if w.version >= 1 {
		b = wire.AppendNullableString(b, rackPtr(broker), w.flexible)
	}
	return wire.AppendNoTags(b, w.flexible)
}

// controller writes the cluster id and the controller's id.
func (w *metadataWriter) controller(b []byte, clusterID *string, id int32) []byte {
	if w.version >= 2 {
		b = wire.AppendNullableString(b, clusterID, w.flexible)
	}
	if w.version >= 1 {
		b = wire.AppendInt32(b, id)
	}
	return b
}

// tail writes the fields after the topics.
func (w *metadataWriter) tail(b []byte) []byte {
	if w.version >= 8 && w.version <= 10 {
		b = wire.AppendInt32(b, w.clusterOperations)
	}
	if w.version >= 13 {
		b = wire.AppendInt16(b, w.refused)
	}
	return wire.AppendNoTags(b, w.flexible)
}

// allTopicOperations is the bit field of all operations that exist for topics. It is for clients that may do everything.
var allTopicOperations = int32(acl.Unrestricted.Allowed(acl.Topic, "").Supported(acl.Topic))

// operations returns the authorized operations on a topic, if the client asks for them.
func (w *metadataWriter) operations(topic string) int32 {
	switch {
	case !w.topicOperations:
		return noOperations
	case w.sender == nil:
		return allTopicOperations
	}
	return w.sender.Operations(acl.Topic, topic)
}

// refusal responds to a request that is refused as a whole. The response has the topics of the request
// and no brokers.
func (w *metadataWriter) refusal(b []byte, topics []kmsg.MetadataRequestTopic, code int16) []byte {
	w.refused = code
	b = wire.AppendArrayLen(b, 0, w.flexible) // no brokers
	b = w.controller(b, nil, -1)              // no cluster id and no controller
	b = wire.AppendArrayLen(b, len(topics), w.flexible)
	for _, t := range topics {
		name := t.Topic
		if name == nil { // the request has named the topic by its id
			name = stringPtr("")
		}
		b = w.topicHead(b, code, name, t.TopicID, false, 0) // not internal, no partitions
		b = w.appendTopicTail(b, noOperations)
	}
	return w.tail(b)
}

// byID describes topics by id, each of them once. It ignores names in the request.
func (w *metadataWriter) byID(r *server.Request, b []byte, topics []kmsg.MetadataRequestTopic) []byte {
	ids := make([]protocol.TopicID, 0, len(topics))
	seen := make(map[protocol.TopicID]bool, len(topics))
	for _, t := range topics {
		hasID := t.TopicID != [16]byte{}
		if hasID && !seen[t.TopicID] {
			seen[t.TopicID] = true
			ids = append(ids, t.TopicID)
		}
	}
	b = wire.AppendArrayLen(b, len(ids), w.flexible)
	for _, id := range ids {
		known, ok := w.snapshot.TopicByID(id)
		switch {
		case !ok:
			b = w.missingTopic(b, kerr.UnknownTopicID.Code, nil, id)
		case !authorizeOne(r, acl.Describe, acl.Topic, known.Name):
			b = w.deniedTopic(b, nil, id, false) // reveals neither the name nor whether the topic is internal
		default:
			b = w.topic(b, known)
		}
	}
	return w.tail(b)
}

// missingTopic writes a topic that does not exist. name is nil if the request has only its id.
func (w *metadataWriter) missingTopic(b []byte, code int16, name *string, id protocol.TopicID) []byte {
	internal := name != nil && coordinators.IsInternalTopic(*name)
	b = w.topicHead(b, code, name, id, internal, 0) // no partitions
	if name == nil {                                // Kafka sends no authorized operations then
		return w.appendTopicTail(b, noOperations)
	}
	return w.appendTopicTail(b, w.operations(*name))
}

// deniedTopic writes a topic that the sender may not describe. It reveals only what the request has named.
func (w *metadataWriter) deniedTopic(b []byte, name *string, id protocol.TopicID, internal bool) []byte {
	b = w.topicHead(b, kerr.TopicAuthorizationFailed.Code, name, id, internal, 0)
	return w.appendTopicTail(b, noOperations)
}

func (w *metadataWriter) topic(b []byte, t *cluster.Topic) []byte {
	const noError = 0
	b = w.topicHead(b, noError, &t.Name, t.ID, coordinators.IsInternalTopic(t.Name), len(t.Partitions))
	for i := range t.Partitions {
		b = w.partition(b, &t.Partitions[i])
	}
	return w.appendTopicTail(b, w.operations(t.Name))
}

// topicHead writes the fields of a topic before its partitions, including their number.
func (w *metadataWriter) topicHead(b []byte, code int16, name *string, id protocol.TopicID, internal bool, partitions int) []byte {
	if w.failed == 0 {
		w.failed = code
	}
	b = wire.AppendInt16(b, code)
	b = wire.AppendNullableString(b, name, w.flexible)
	if w.version >= 10 {
		b = append(b, id[:]...)
	}
	if w.version >= 1 {
		b = wire.AppendBool(b, internal)
	}
	return wire.AppendArrayLen(b, partitions, w.flexible)
}

func (w *metadataWriter) appendTopicTail(b []byte, operations int32) []byte {
	if w.version >= 8 {
		b = wire.AppendInt32(b, operations)
	}
	return wire.AppendNoTags(b, w.flexible)
}

func (w *metadataWriter) partition(b []byte, p *cluster.Partition) []byte {
	replicas, isr := p.Replicas, p.ISR
	if w.version == 0 {
		// Version 0 lists only live brokers.
		replicas = w.alive(replicas)
		isr = w.alive(isr)
	}
	leader, code := p.Leader, int16(0)
	if _, _, ok := reachable(w.snapshot, p.Leader, w.listener); !ok {
		leader = cluster.NoLeader
		code = kerr.LeaderNotAvailable.Code
		if _, alive := w.snapshot.Broker(p.Leader); alive && w.version >= 6 {
			code = kerr.ListenerNotFound.Code // the leader lacks the listener; older versions do not know this code
		}
	} else if len(replicas) < len(p.Replicas) || len(isr) < len(p.ISR) { // version 0 has left out a broker
		code = kerr.ReplicaNotAvailable.Code
	}
	b = wire.AppendInt16(b, code)
	b = wire.AppendInt32(b, p.ID)
	b = wire.AppendInt32(b, leader)
	if w.version >= 7 {
		b = wire.AppendInt32(b, p.LeaderEpoch)
	}
	b = wire.AppendInt32s(b, replicas, w.flexible)
	b = wire.AppendInt32s(b, isr, w.flexible)
	if w.version >= 5 {
		b = wire.AppendInt32s(b, p.OfflineReplicas, w.flexible)
	}
	return wire.AppendNoTags(b, w.flexible)
}

// alive returns the ids of those brokers that are live and have the request's listener.
func (w *metadataWriter) alive(ids []int32) []int32 {
	out := make([]int32, 0, len(ids))
	for _, id := range ids {
		if _, _, ok := reachable(w.snapshot, id, w.listener); ok {
			out = append(out, id)
		}
	}
	return out
}
