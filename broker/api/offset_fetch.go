package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// firstFetchWithGroups is the first version in which a request has a list of groups.
const firstFetchWithGroups = 8

// maxRepeatedOffsets keeps a small request that names one group many times from causing a huge response. Once a response has
// this many offsets, a repeated request for all offsets of a group is refused.
const maxRepeatedOffsets = 50_000

// firstFetchWithMember is the first version in which a member of a consumer group says who it is.
const firstFetchWithMember = 9

// noCommitted is the value for a partition without a committed offset or with an error.
var noCommitted = group.OffsetValue{Offset: -1, LeaderEpoch: -1}

// offsetFetch returns committed offsets. A group whose Topics are nil asks for all of its offsets.
func (h *groupHandlers) offsetFetch(
	ctx context.Context, r *server.Request, req *kmsg.OffsetFetchRequest, resp *kmsg.OffsetFetchResponse,
) error {
	if r.Header.Version < firstFetchWithGroups {
		return h.offsetFetchOneGroup(ctx, r, req, resp)
	}
	groups := namesOf(req.Groups, func(g *kmsg.OffsetFetchRequestGroup) string { return g.Group })
	described := r.Authorize(acl.Describe, acl.Group, groups...)
	// A replaced coordinator must not return old offsets. So the in-sync replicas must confirm that this broker still coordinates
	// each group. The map unconfirmed has an error for each group that they have not confirmed.
	unconfirmed := h.groups.ConfirmLeader(ctx, described.Allowed(groups)...)
	// Only a few requests build their responses at a time, so that they leave processor time to produce and fetch requests.
	if err := h.fetchSlots.Acquire(ctx); err != nil {
		return err
	}
	defer h.fetchSlots.Release()
	offsets := h.fetchGroups(r, req, resp, described, unconfirmed)
	r.Expect(smallBody + offsetSize*offsets)
	return nil
}

// offsetSize is the approximate size of an offset in a response.
const offsetSize = 24

func countOffsets(g *kmsg.OffsetFetchResponseGroup) (n int) {
	for i := range g.Topics {
		n += len(g.Topics[i].Partitions)
	}
	return n
}

// fetchGroups fills in the response for several groups, and returns the number of offsets in it.
func (h *groupHandlers) fetchGroups(
	r *server.Request, req *kmsg.OffsetFetchRequest, resp *kmsg.OffsetFetchResponse, described server.Verdict, unconfirmed map[string]error,
) (offsets int) {
	resp.Groups = make([]kmsg.OffsetFetchResponseGroup, len(req.Groups))
	seen := make(map[string]bool, len(req.Groups))
	for i := range req.Groups {
		q := &req.Groups[i]
		out := &resp.Groups[i]
		if !described.Allows(i) {
			out.Group = q.Group
			out.ErrorCode = kerr.GroupAuthorizationFailed.Code
			continue
		}
		if q.Topics == nil && seen[q.Group] && offsets > maxRepeatedOffsets {
			out.Group = q.Group
			out.ErrorCode = kerr.InvalidRequest.Code
			continue
		}
		seen[q.Group] = true
		err := unconfirmed[q.Group]
		if err == nil && r.Header.Version >= firstFetchWithMember {
			err = h.groups.CheckFetch(q.Group, q.MemberID, q.MemberEpoch)
		}
		s := h.view.Snapshot()
		// Newer versions name topics by id, but offsets are stored by name. Translate the request, and then the response.
		byID := r.Header.Version >= firstOffsetsByID
		if byID {
			nameFetchedTopics(s, q)
		}
		*out = h.fetchGroup(r, q, err, req.RequireStable)
		if byID {
			identifyFetchedTopics(s, q, out)
		}
		offsets += countOffsets(out)
	}
	return offsets
}

// fetchGroup returns the response for one group. If refusal is not nil, the response has only that error: this broker is not
// confirmed as the coordinator, or the member is not allowed to fetch. stable is the request's RequireStable.
func (h *groupHandlers) fetchGroup(
	r *server.Request, q *kmsg.OffsetFetchRequestGroup, refusal error, stable bool,
) kmsg.OffsetFetchResponseGroup {
	var offsets []group.CommittedOffset
	var err error
	switch {
	case refusal != nil:
		err = refusal
	case q.Topics == nil:
		offsets, err = h.groups.FetchAllOffsets(nil, q.Group) // both methods append to their first argument
	default:
		named := partitionsOf(q)
		offsets, err = h.groups.FetchOffsets(make([]group.CommittedOffset, 0, len(named)), q.Group, named)
	}
	out := kmsg.OffsetFetchResponseGroup{Group: q.Group, ErrorCode: h.codes.of(err)}
	switch {
	case err != nil:
		return out
	case q.Topics == nil:
		out.Topics = allOffsets(offsets, stable)
	default:
		out.Topics = namedOffsets(q, offsets, stable)
	}
	hideOffsets(r, q, &out)
	return out
}

// hideOffsets hides the offsets of the topics that the sender is not allowed to describe. If the request names its topics, these get
// an error. If it asks for all offsets, they are left out.
func hideOffsets(r *server.Request, q *kmsg.OffsetFetchRequestGroup, out *kmsg.OffsetFetchResponseGroup) {
	allowed := authorizeOffsets(r, acl.Describe, out.Topics, func(t *kmsg.OffsetFetchResponseGroupTopic) string { return t.Topic })
	if allowed == nil { // all topics are allowed
		return
	}
	var left []kmsg.OffsetFetchResponseGroupTopic
	for i, t := range out.Topics {
		if !allowed.Allows(i) {
			if q.Topics == nil {
				continue
			}
			refuseOffsets(&t, kerr.TopicAuthorizationFailed.Code)
		}
		left = append(left, t)
	}
	out.Topics = left
}

func partitionsOf(q *kmsg.OffsetFetchRequestGroup) []protocol.TopicPartition {
	n := 0
	for i := range q.Topics {
		n += len(q.Topics[i].Partitions)
	}
	list := make([]protocol.TopicPartition, 0, n)
	for i := range q.Topics {
		for _, p := range q.Topics[i].Partitions {
			list = append(list, protocol.TopicPartition{Topic: q.Topics[i].Topic, Partition: p})
		}
	}
	return list
}

// namedOffsets groups the offsets of the requested partitions by topic, in the order of the
// request.
func namedOffsets(q *kmsg.OffsetFetchRequestGroup, offsets []group.CommittedOffset, stable bool) []kmsg.OffsetFetchResponseGroupTopic {
	topics := make([]kmsg.OffsetFetchResponseGroupTopic, len(q.Topics))
	for i := range topics {
		n := len(q.Topics[i].Partitions)
		topics[i].Topic = q.Topics[i].Topic
		topics[i].Partitions = make([]kmsg.OffsetFetchResponseGroupTopicPartition, n)
		for j := range n {
			topics[i].Partitions[j] = committed(q.Topics[i].Partitions[j], &offsets[j], stable)
		}
		offsets = offsets[n:]
	}
	return topics
}

// allOffsets groups unordered offsets by topic.
func allOffsets(offsets []group.CommittedOffset, stable bool) []kmsg.OffsetFetchResponseGroupTopic {
	slices.SortFunc(offsets, func(a, b group.CommittedOffset) int { return a.Compare(b.TopicPartition) })
	var topics []kmsg.OffsetFetchResponseGroupTopic
	for i := range offsets {
		o := &offsets[i]
		if i == 0 || o.Topic != offsets[i-1].Topic {
			topics = append(topics, kmsg.OffsetFetchResponseGroupTopic{Topic: o.Topic})
		}
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, committed(o.Partition, o, stable))
	}
	return topics
}

// committed returns the response for one partition. If the client wants stable offsets and a
// transaction might still change this offset, the client gets an error and retries (KIP-447).
func committed(partition int32, o *group.CommittedOffset, stable bool) kmsg.OffsetFetchResponseGroupTopicPartition {
	value := &o.OffsetValue
	var code int16
	if stable && o.Unstable {
		value = &noCommitted
		code = kerr.UnstableOffsetCommit.Code
	}
	return kmsg.OffsetFetchResponseGroupTopicPartition{
		Partition: partition, Offset: value.Offset, LeaderEpoch: value.LeaderEpoch, Metadata: &value.Metadata, ErrorCode: code,
	}
}
