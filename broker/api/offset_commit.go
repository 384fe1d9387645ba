package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// noRetention is the retention time of a request whose offsets expire by the broker's settings. Only versions 2 to 4 can
// have another value.
const noRetention = -1

// offsetCommit commits offsets. Version 0 stores them in ZooKeeper, and later versions at the group coordinator.
func (h *groupHandlers) offsetCommit(
	ctx context.Context, r *server.Request, req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse,
) error {
	if !authorizeOne(r, acl.Read, acl.Group, req.Group) {
		resp.Topics = h.commitResults(req, &group.Commit{}, nil, kerr.GroupAuthorizationFailed)
		return nil
	}
	s := h.view.Snapshot()
	nameCommittedTopics(s, req)
	allowed := authorizeOffsets(r, acl.Read, req.Topics, func(t *kmsg.OffsetCommitRequestTopic) string { return t.Topic })
	c := h.offsetsToCommit(s, req, allowed)
	c.ClientID = r.Header.ClientID
	if len(c.Offsets) > 0 {
		if r.Header.Version == 0 {
			h.commitToZooKeeper(ctx, c)
		} else if err := awaitCommit(ctx, h.groups, c); err != nil {
			return err
		}
	}
	resp.Topics = h.commitResults(req, c, allowed, nil)
	return nil
}

// offsetsToCommit returns the offsets of a request whose partitions exist and whose topics are allowed. As in Kafka, these checks
// come first. A partition that fails them therefore gets its own error, even if the coordinator then refuses the whole commit.
func (h *groupHandlers) offsetsToCommit(s *cluster.Snapshot, req *kmsg.OffsetCommitRequest, allowed server.Verdict) *group.Commit {
	c := &group.Commit{
		Group:      req.Group,
		MemberID:   req.MemberID,
		InstanceID: req.InstanceID,
		Generation: req.Generation,
		Version:    req.Version,
	}
	expireMS := group.NoExpiry
	if req.RetentionTimeMillis != noRetention {
		expireMS = time.Now().UnixMilli() + req.RetentionTimeMillis
	}
	n := 0
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	c.Offsets = make([]group.CommitOffset, 0, n)
	for i := range req.Topics {
		t := &req.Topics[i]
		topic, known := s.Topic(t.Topic)
		if !known || !allowed.Allows(i) {
			continue
		}
		for j := range t.Partitions {
			p := &t.Partitions[j]
			addIfExists(c, topic, p.Metadata, group.CommitOffset{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, ExpireMS: expireMS,
				CommitMS: p.Timestamp, // group.NoTime in all versions but 1
			})
		}
	}
	return c
}

// addIfExists adds the offset of a partition to a commit if the partition exists.
func addIfExists(c *group.Commit, topic *cluster.Topic, metadata *string, o group.CommitOffset) {
	if _, exists := topic.Partition(o.Partition); !exists {
		return
	}
	o.Topic = topic.Name
	o.Metadata = text.OrEmpty(metadata)
	c.Offsets = append(c.Offsets, o)
}

// awaitCommit passes the commit to the coordinator, and waits until the offsets are in the log, at
// most for offsets.commit.timeout.ms. Meanwhile the connection handles no other request, and the
// request still counts against the server's memory limit. Waiting commits therefore cannot fill the memory.
func awaitCommit(ctx context.Context, groups *group.Coordinator, c *group.Commit) error {
	done := make(chan struct{}, 1)
	groups.CommitOffsets(c, func() { done <- struct{}{} })
	return async.Wait(ctx, done)
}

// commitOutcomes matches the partitions of a request with their results. offsets has the committed partitions in the order of the
// request, but lacks those that offsetsToCommit has left out. So the request's next partition is either offsets[0], or was left out.
type commitOutcomes struct {
	offsets []group.CommitOffset
	refusal error // the error if the whole request is refused
}

// next returns the result of the request's next partition. Partitions that do not exist, or whose
// topic the sender may not read, were not in the commit.
func (o *commitOutcomes) next(topic string, partition int32, allowed bool) error {
	switch {
	case o.refusal != nil:
		return o.refusal
	case !allowed:
		return kerr.TopicAuthorizationFailed
	case len(o.offsets) == 0 || o.offsets[0].Partition != partition || o.offsets[0].Topic != topic: // it was left out
		return kerr.UnknownTopicOrPartition
	}
	err := o.offsets[0].Err
	o.offsets = o.offsets[1:]
	return err
}

// commitResults returns the result for each partition of the request. If refusal is not nil, every partition gets that
// error.
func (h *groupHandlers) commitResults(
	req *kmsg.OffsetCommitRequest, c *group.Commit, allowed server.Verdict, refusal error,
) []kmsg.OffsetCommitResponseTopic {
	topics := make([]kmsg.OffsetCommitResponseTopic, len(req.Topics))
	outcomes := commitOutcomes{c.Offsets, refusal}
	for i := range req.Topics {
		t := &req.Topics[i]
		out := &topics[i]
		out.Topic = t.Topic
		out.TopicID = t.TopicID
		out.Partitions = make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))
		for j := range t.Partitions {
			p := &out.Partitions[j]
			p.Partition = t.Partitions[j].Partition
			if refusal == nil && req.Version >= firstOffsetsByID && t.Topic == "" { // offsetCommit has found no name for the id
				p.ErrorCode = kerr.UnknownTopicID.Code
				continue
			}
			p.ErrorCode = h.codes.of(outcomes.next(t.Topic, p.Partition, allowed.Allows(i)))
		}
	}
	return topics
}
