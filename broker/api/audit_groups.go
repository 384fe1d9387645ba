package api

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/audit"
)

// This file describes for the audit log what administrators do to groups. An offset is a value with the name of its partition.

type offsetMap map[protocol.TopicPartition]int64

// value returns a value whose old offset is the one in m. A nil map means that the old offsets are unknown.
func (m offsetMap) value(tp protocol.TopicPartition, newOffset string) audit.Value {
	v := newValue(tp.String(), newOffset)
	if old, had := m[tp]; had {
		v.Old = new(decimal(old))
	} else if m != nil {
		v.Old = new(noValue)
	}
	return v
}

func (m offsetMap) sorted() []protocol.TopicPartition {
	return slices.SortedFunc(maps.Keys(m), protocol.TopicPartition.Compare)
}

// offsetMapOf returns nil after an error.
func offsetMapOf(list []group.CommittedOffset, err error) offsetMap {
	if err != nil {
		return nil
	}
	m := make(offsetMap, len(list))
	for _, o := range list {
		if o.Offset != noCommitted.Offset {
			m[o.TopicPartition] = o.Offset
		}
	}
	return m
}

// valuesByCode has the values of one group by their error codes, because each result gets its own line.
type valuesByCode map[int16][]audit.Value

func (m valuesByCode) add(code int16, v audit.Value) { m[code] = append(m[code], v) }

// recordGroup records the changes of a group. message is the text for an error of the whole request.
func (a auditor) recordGroup(r *server.Request, groupID string, values valuesByCode, message *string) {
	for _, code := range slices.Sorted(maps.Keys(values)) {
		c := newChange(resourceName(acl.Group, groupID), code, message, values[code]...)
		c.IsRoutine = r.Header.Key == protocol.OffsetCommit || r.Header.Key == protocol.LeaveGroup // consumers send these too
		a.record(r, c)
	}
}

// describesGroups wraps a handler that describes groups. Tools do that before they change a group, and consumers do not.
func describesGroups(handle server.Handler) server.Handler {
	return func(ctx context.Context, r *server.Request) error {
		r.Client().NoteGroupDescribed()
		return handle(ctx, r)
	}
}

// offsetCommit records the commits of administrators. It gets only commits without a generation, which members never send.
//
// A consumer that assigns its partitions itself sends the same request as an administrator. But it commits again and again over
// one connection, for one group, and moves forward. Such a commit is "progress", and gets no line either.
func (a auditor) offsetCommit(
	ctx context.Context, r *server.Request, req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, run runHandler,
) error {
	isRepeated := r.Client().HasCommittedTo(req.Group) && !r.Client().HasDescribedGroup()
	before := a.offsetsBeforeCommit(req)
	err := run(ctx)
	values := valuesByCode{}
	hasCommitted := false
	for i, t := range req.Topics { // the handler has filled in the names of the topics
		for j, p := range t.Partitions {
			code := kerr.RequestTimedOut.Code // the connection has ended during the wait
			if err == nil {
				code = resp.Topics[i].Partitions[j].ErrorCode
			}
			hasCommitted = hasCommitted || code == 0
			tp := protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			old, had := before[tp]
			isProgress := isRepeated && (before == nil || had && p.Offset > old)
			isUnchanged := had && p.Offset == old
			isTestOfRights := p.Partition < 0 // tools test their rights with a commit to a partition that cannot exist
			if !isProgress && !isUnchanged && !isTestOfRights {
				values.add(code, before.value(tp, decimal(p.Offset)))
			}
		}
	}
	if hasCommitted {
		r.Client().NoteCommit(req.Group)
	}
	if len(values) > 0 {
		a.recordGroup(r, req.Group, values, nil)
	}
	return err
}

// offsetsBeforeCommit returns the offsets that a commit is going to replace, or nil if they are unknown.
func (a auditor) offsetsBeforeCommit(req *kmsg.OffsetCommitRequest) offsetMap {
	if req.Version == 0 { // these offsets are in ZooKeeper
		return nil
	}
	var partitions []protocol.TopicPartition
	for _, t := range req.Topics {
		name := t.Topic
		if req.Version >= firstOffsetsByID {
			name = nameOfTopic(a.View.Snapshot(), t.TopicID)
		}
		for _, p := range t.Partitions {
			partitions = append(partitions, protocol.TopicPartition{Topic: name, Partition: p.Partition})
		}
	}
	return offsetMapOf(a.Coordinators.Groups.FetchOffsets(nil, req.Group, partitions))
}

func (a auditor) offsetDelete(
	ctx context.Context, r *server.Request, req *kmsg.OffsetDeleteRequest, resp *kmsg.OffsetDeleteResponse, run runHandler,
) error {
	var partitions []protocol.TopicPartition
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			partitions = append(partitions, protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition})
		}
	}
	before := offsetMapOf(a.Coordinators.Groups.FetchOffsets(nil, req.Group, partitions))
	if err := run(ctx); err != nil {
		return err
	}
	codes := map[protocol.TopicPartition]int16{}
	for _, t := range resp.Topics {
		for _, out := range t.Partitions {
			codes[protocol.TopicPartition{Topic: t.Topic, Partition: out.Partition}] = out.ErrorCode
		}
	}
	values := valuesByCode{}
	for _, tp := range partitions {
		values.add(cmp.Or(resp.ErrorCode, codes[tp]), before.value(tp, noValue))
	}
	a.recordGroup(r, req.Group, values, nil)
	return nil
}

func (a auditor) deleteGroups(
	ctx context.Context, r *server.Request, req *kmsg.DeleteGroupsRequest, resp *kmsg.DeleteGroupsResponse, run runHandler,
) error {
	before := map[string]offsetMap{}
	deadline := time.Now().Add(shareOffsetsTimeout)
	for _, id := range lists.Distinct(req.Groups) {
		if !r.Allows(acl.Delete, acl.Group, id) {
			continue
		}
		before[id] = offsetMapOf(a.Coordinators.Groups.FetchAllOffsets(nil, id))
		if len(before[id]) == 0 {
			before[id] = a.shareOffsets(ctx, r, id, deadline)
		}
	}
	if err := run(ctx); err != nil {
		return err
	}
	for _, out := range resp.Groups {
		c := newChange(resourceName(acl.Group, out.Group), out.ErrorCode, nil)
		if old := before[out.Group]; c.Result != audit.Refused {
			c.Values = lists.Map(old.sorted(), func(tp protocol.TopicPartition) audit.Value { return oldValue(tp.String(), decimal(old[tp])) })
		}
		a.record(r, c)
	}
	return nil
}

// leaveGroup records the members that an administrator removes. A consumer that leaves names only itself, by its member id, and has
// described no group.
func (a auditor) leaveGroup(
	ctx context.Context, r *server.Request, req *kmsg.LeaveGroupRequest, resp *kmsg.LeaveGroupResponse, run runHandler,
) error {
	if err := run(ctx); err != nil {
		return err
	}
	namesOneByID := len(req.Members) == 1 && req.Members[0].MemberID != ""
	if namesOneByID && !r.Client().HasDescribedGroup() {
		return nil
	}
	values := valuesByCode{}
	for i, m := range req.Members { // is empty before version 3, which administrators need
		code := resp.ErrorCode
		if code == 0 {
			code = resp.Members[i].ErrorCode
		}
		if m.InstanceID != nil {
			values.add(code, oldValue("instance", *m.InstanceID))
		} else {
			values.add(code, oldValue("member", m.MemberID))
		}
	}
	a.recordGroup(r, req.Group, values, nil)
	return nil
}

// shareOffsetsTimeout is how long a request waits for the old offsets of share groups. After that, its lines lack them.
const shareOffsetsTimeout = 3 * time.Second

// shareOffsets returns the start offsets of a share group, or nil if they are unknown.
func (a auditor) shareOffsets(ctx context.Context, r *server.Request, id string, deadline time.Time) offsetMap {
	shares := a.Coordinators.ShareGroups
	partitions, err := shares.Partitions(id)
	if err != nil {
		return nil
	}
	if len(partitions) == 0 {
		return offsetMap{}
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	var summaries []group.ShareSummary
	r.Yield(func() { summaries, err = shares.Summaries(ctx, id, partitions) })
	if err != nil || slices.ContainsFunc(summaries, func(s group.ShareSummary) bool { return s.Err != nil }) {
		return nil
	}
	offsets := make(offsetMap, len(partitions))
	for i, p := range partitions {
		offsets[protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = summaries[i].StartOffset
	}
	return offsets
}

func (a auditor) alterShareGroupOffsets(
	ctx context.Context, r *server.Request, req *kmsg.AlterShareGroupOffsetsRequest, resp *kmsg.AlterShareGroupOffsetsResponse, run runHandler,
) error {
	var before offsetMap
	if r.Allows(acl.Read, acl.Group, req.GroupID) {
		before = a.shareOffsets(ctx, r, req.GroupID, time.Now().Add(shareOffsetsTimeout))
	}
	if err := run(ctx); err != nil {
		return err
	}
	values := valuesByCode{}
	for i, t := range req.Topics {
		for j, p := range t.Partitions {
			code := resp.ErrorCode
			if code == 0 {
				code = resp.Topics[i].Partitions[j].ErrorCode
			}
			values.add(code, before.value(protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}, decimal(p.StartOffset)))
		}
	}
	a.recordGroup(r, req.GroupID, values, resp.ErrorMessage)
	return nil
}

func (a auditor) deleteShareGroupOffsets(
	ctx context.Context, r *server.Request, req *kmsg.DeleteShareGroupOffsetsRequest, resp *kmsg.DeleteShareGroupOffsetsResponse,
	run runHandler,
) error {
	var before offsetMap
	if r.Allows(acl.Delete, acl.Group, req.GroupID) {
		before = a.shareOffsets(ctx, r, req.GroupID, time.Now().Add(shareOffsetsTimeout))
	}
	if err := run(ctx); err != nil {
		return err
	}
	byTopic := map[string][]audit.Value{}
	for _, tp := range before.sorted() {
		byTopic[tp.Topic] = append(byTopic[tp.Topic], before.value(tp, noValue))
	}
	values := valuesByCode{}
	for i, t := range req.Topics {
		code := resp.ErrorCode
		if code == 0 {
			code = resp.Topics[i].ErrorCode
		}
		values.add(code, oldValue("topic", t.Topic))
		values[code] = append(values[code], byTopic[t.Topic]...)
		delete(byTopic, t.Topic) // the request may repeat the topic
	}
	a.recordGroup(r, req.GroupID, values, resp.ErrorMessage)
	return nil
}
