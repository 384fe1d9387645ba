package api

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/share/state"
)

const (
	// endOffsetsTimeout is how long a response waits for the leaders of partitions. If a leader does not respond in time,
	// the response has no lag for its partitions.
	endOffsetsTimeout = 3 * time.Second
	// A small request that names one group many times could cause a huge response. So a repeated group gets an error once the groups
	// described so far have more than maxRepeatedPartitions partitions together.
	maxRepeatedPartitions = 10_000
)

type (
	describedShareTopic     = kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	describedSharePartition = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
)

// describeShareGroupOffsets returns the start offsets and the lag of share groups.
func (h *shareGroupHandlers) describeShareGroupOffsets(
	ctx context.Context, r *server.Request, req *kmsg.DescribeShareGroupOffsetsRequest, resp *kmsg.DescribeShareGroupOffsetsResponse,
) error {
	groupID := func(g *kmsg.DescribeShareGroupOffsetsRequestGroup) string { return g.GroupID }
	allowed := authorizeAll(r, acl.Describe, acl.Group, req.Groups, groupID)
	errTooManyNamed := checkNamedPartitions(h.view.Snapshot(), countNamedSharePartitions(req))
	ctx, cancel := untilDraining(ctx, r)
	defer cancel()
	seen := map[string]bool{}
	describedPartitions := 0
	for i := range req.Groups {
		g := &req.Groups[i]
		out := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID}
		var err error
		switch {
		case !allowed.Allows(i):
			err = kerr.GroupAuthorizationFailed
		case errTooManyNamed != nil:
			err = errTooManyNamed
		case seen[g.GroupID] && describedPartitions > maxRepeatedPartitions:
			err = invalidRequest("Group %s is named too often", g.GroupID)
		default:
			out.Topics, err = h.describeOffsets(ctx, r, g, &describedPartitions)
		}
		seen[g.GroupID] = true
		out.ErrorCode, out.ErrorMessage = h.codes.withDescription(err)
		resp.Groups = append(resp.Groups, out)
	}
	return nil
}

func countNamedSharePartitions(req *kmsg.DescribeShareGroupOffsetsRequest) (count int) {
	for _, g := range req.Groups {
		for _, t := range g.Topics {
			count += len(t.Partitions)
		}
	}
	return count
}

// checkNamedPartitions limits how many partitions a request about the offsets of share groups names, because each one takes memory
// in the response. A request may name all partitions of the cluster, and baseElementLimit more.
func checkNamedPartitions(view *cluster.Snapshot, named int) error {
	if limit := baseElementLimit + view.PartitionCount(); named > limit {
		return invalidRequest("The request names %d partitions. At most %d are allowed.", named, limit)
	}
	return nil
}

// describeOffsets returns the topics of one group. It adds the number of the group's partitions to describedPartitions.
func (h *shareGroupHandlers) describeOffsets(
	ctx context.Context, r *server.Request, g *kmsg.DescribeShareGroupOffsetsRequestGroup, describedPartitions *int,
) ([]describedShareTopic, error) {
	initialized, err := h.groups.Partitions(g.GroupID) // the partitions in which the group has a state
	if err != nil {
		return nil, err
	}
	*describedPartitions += len(initialized)
	var topics []describedShareTopic
	if g.Topics == nil { // null asks for all topics of the group
		topics = allShareTopics(r, initialized)
	} else {
		topics = h.namedTopics(r, g.Topics)
	}
	if err := h.fillInOffsets(ctx, g.GroupID, topics, initialized); err != nil {
		return nil, err
	}
	return topics, nil
}

// fillInOffsets sets the start offset and the lag of those partitions in topics that the group has initialized. Both stay unknown for
// the others. It reads a summary of the group's state from the share coordinators, and the high watermarks from the leaders.
//
// Here and below, a group.ShareOffset only identifies a partition.
func (h *shareGroupHandlers) fillInOffsets(
	ctx context.Context, groupID string, topics []describedShareTopic, initialized []group.ShareOffset,
) error {
	hasState := make(map[group.ShareOffset]bool, len(initialized))
	for _, p := range initialized {
		hasState[p] = true
	}
	var asked []group.ShareOffset          // the partitions of the response that are initialized
	var results []*describedSharePartition // results[i] is the place in the response for asked[i]
	for _, t := range topics {
		for i := range t.Partitions {
			p := group.ShareOffset{Topic: t.Topic, TopicID: t.TopicID, Partition: t.Partitions[i].Partition}
			if hasState[p] {
				asked = append(asked, p)
				results = append(results, &t.Partitions[i])
			}
		}
	}
	summaries, err := h.groups.Summaries(ctx, groupID, asked)
	if err != nil {
		return err
	}
	ends := h.highWatermarks(ctx, asked, summaries)
	gaps := h.gapsOfLagging(ctx, asked, summaries, ends)
	for i, s := range summaries {
		out := results[i]
		out.ErrorCode, out.ErrorMessage = h.codes.withDescription(s.Err)
		if s.Err != nil {
			continue
		}
		out.StartOffset = s.StartOffset
		out.LeaderEpoch = s.LeaderEpoch
		tp := protocol.TopicPartition{Topic: asked[i].Topic, Partition: out.Partition}
		if end, known := ends[tp]; known && end >= 0 {
			out.Lag = s.Lag(end, gaps[tp])
		}
	}
	return nil
}

func unknownSharePartition(n int32) describedSharePartition {
	return describedSharePartition{Partition: n, StartOffset: state.NoOffset, Lag: -1}
}

// allShareTopics groups partitions by topic, and leaves out the topics that the sender may not see. partitions must be
// sorted by topic.
func allShareTopics(r *server.Request, partitions []group.ShareOffset) (topics []describedShareTopic) {
	for i, p := range partitions {
		if i == 0 || partitions[i-1].TopicID != p.TopicID {
			topics = append(topics, describedShareTopic{Topic: p.Topic, TopicID: p.TopicID})
		}
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, unknownSharePartition(p.Partition))
	}
	return slices.DeleteFunc(topics, func(t describedShareTopic) bool { return !r.Allows(acl.Describe, acl.Topic, t.Topic) })
}

// namedTopics lists the partitions of a request. A topic that the sender may not see gets no id, and its partitions get an error.
func (h *shareGroupHandlers) namedTopics(r *server.Request, named []kmsg.DescribeShareGroupOffsetsRequestGroupTopic) []describedShareTopic {
	topicName := func(t *kmsg.DescribeShareGroupOffsetsRequestGroupTopic) string { return t.Topic }
	allowed := authorizeAll(r, acl.Describe, acl.Topic, named, topicName)
	view := h.view.Snapshot()
	topics := make([]describedShareTopic, len(named))
	for i, t := range named {
		var err error
		topics[i].Topic = t.Topic
		if !allowed.Allows(i) {
			err = kerr.TopicAuthorizationFailed
		} else if topic, exists := view.Topic(t.Topic); exists {
			topics[i].TopicID = topic.ID
		}
		for _, n := range t.Partitions {
			p := unknownSharePartition(n)
			p.ErrorCode, p.ErrorMessage = h.codes.withDescription(err)
			topics[i].Partitions = append(topics[i].Partitions, p)
		}
	}
	return topics
}

// highWatermarks returns the high watermarks of the partitions that have a start offset. An unknown high watermark is −1.
func (h *shareGroupHandlers) highWatermarks(
	ctx context.Context, partitions []group.ShareOffset, summaries []group.ShareSummary,
) map[protocol.TopicPartition]int64 {
	ends := map[protocol.TopicPartition]int64{}
	for i, p := range partitions {
		if summaries[i].Err == nil && summaries[i].StartOffset != state.NoOffset {
			ends[protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = -1
		}
	}
	if len(ends) > 0 && h.endOffsets != nil {
		ctx, cancel := context.WithTimeout(ctx, endOffsetsTimeout)
		defer cancel()
		h.endOffsets(ctx, ends)
	}
	return ends
}

// gapsOfLagging returns the gaps of the partitions whose lag is large enough to have one.
func (h *shareGroupHandlers) gapsOfLagging(
	ctx context.Context, partitions []group.ShareOffset, summaries []group.ShareSummary, ends map[protocol.TopicPartition]int64,
) map[protocol.TopicPartition]record.Gaps {
	if h.gaps == nil {
		return nil
	}
	var lagging []protocol.TopicPartition
	for i, p := range partitions {
		tp := protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}
		if summaries[i].Lag(ends[tp], nil) >= replicastatus.AskForGapsAt {
			lagging = append(lagging, tp)
		}
	}
	return h.gaps(ctx, lagging)
}

// untilDraining returns a context that also ends when the broker begins to stop.
func untilDraining(ctx context.Context, r *server.Request) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	draining := r.Draining()
	go func() {
		if async.Wait(ctx, draining) == nil {
			cancel()
		}
	}()
	return ctx, cancel
}
