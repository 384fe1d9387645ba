package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// offsetFetchOneGroup handles OffsetFetch before version 8, in which a request has one group. It converts the request to the later
// form, and the result back. Version 0 reads the offsets in ZooKeeper, and the others read those of the coordinator.
func (h *groupHandlers) offsetFetchOneGroup(
	ctx context.Context, r *server.Request, req *kmsg.OffsetFetchRequest, resp *kmsg.OffsetFetchResponse,
) error {
	q := onlyGroup(req)
	if !authorizeOne(r, acl.Describe, acl.Group, q.Group) {
		setOnlyGroup(resp, refusedGroup(r.Header.Version, q))
		return nil
	}
	if r.Header.Version == 0 {
		out := h.fetchFromZooKeeper(ctx, q)
		hideOffsets(r, q, &out)
		setOnlyGroup(resp, out)
		return nil
	}
	unconfirmed := h.groups.ConfirmLeader(ctx, q.Group) // a replaced coordinator must not return old offsets
	if err := h.fetchSlots.Acquire(ctx); err != nil {
		return err
	}
	defer h.fetchSlots.Release()
	out := h.fetchGroup(r, q, unconfirmed[q.Group], req.RequireStable)
	if r.Header.Version == 1 && out.ErrorCode != 0 { // this version has error codes only for partitions
		out.Topics = groupErrors(q, out.ErrorCode)
	}
	r.Expect(smallBody + offsetSize*countOffsets(&out))
	setOnlyGroup(resp, out)
	return nil
}

// onlyGroup converts a request before version 8, which has one group.
func onlyGroup(req *kmsg.OffsetFetchRequest) *kmsg.OffsetFetchRequestGroup {
	q := &kmsg.OffsetFetchRequestGroup{Group: req.Group}
	if req.Topics != nil { // null means all partitions
		q.Topics = make([]kmsg.OffsetFetchRequestGroupTopic, len(req.Topics))
	}
	for i, t := range req.Topics {
		q.Topics[i] = kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions}
	}
	return q
}

// setOnlyGroup fills in a response before version 8, which has one group.
func setOnlyGroup(resp *kmsg.OffsetFetchResponse, g kmsg.OffsetFetchResponseGroup) {
	resp.ErrorCode = g.ErrorCode
	resp.Topics = make([]kmsg.OffsetFetchResponseTopic, len(g.Topics))
	for i := range g.Topics {
		t := &resp.Topics[i]
		t.Topic = g.Topics[i].Topic
		t.Partitions = make([]kmsg.OffsetFetchResponseTopicPartition, len(g.Topics[i].Partitions))
		for j := range t.Partitions {
			t.Partitions[j] = kmsg.OffsetFetchResponseTopicPartition(g.Topics[i].Partitions[j])
		}
	}
}

// refusedGroup returns the response in versions before 8 for a group that the sender may not describe. Versions 0 and
// 1 have error codes only for partitions.
func refusedGroup(version int16, q *kmsg.OffsetFetchRequestGroup) (out kmsg.OffsetFetchResponseGroup) {
	if version < 2 {
		out.Topics = groupErrors(q, kerr.GroupAuthorizationFailed.Code)
	} else {
		out.ErrorCode = kerr.GroupAuthorizationFailed.Code
	}
	return out
}

// groupErrors returns a group's error for each partition that the request names.
func groupErrors(q *kmsg.OffsetFetchRequestGroup, code int16) []kmsg.OffsetFetchResponseGroupTopic {
	// Build the response from empty offsets to get its topics and partitions, and then put in the error.
	const stable = false // it makes no difference for empty offsets
	topics := namedOffsets(q, make([]group.CommittedOffset, len(partitionsOf(q))), stable)
	for i := range topics {
		for j := range topics[i].Partitions {
			p := &topics[i].Partitions[j]
			p.Offset = -1
			p.ErrorCode = code
		}
	}
	return topics
}
