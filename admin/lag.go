package admin

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// GroupLag says how far a consumer group is behind.
type GroupLag struct {
	Partitions []PartitionLag
	// Uncommitted describes, for the topics that the group uses, the partitions that have records but no committed offset.
	// The lag leaves out these partitions, because only the consumers know where they would begin.
	Uncommitted map[string]Uncommitted
	Err         error // why the committed offsets are missing
	offsetErr   error // why the committed offset of a single partition is missing; only LagsAt sets it
	complete    bool  // no committed offset and no end offset is unknown; deleted topics do not count

	unknownOffsets []topicPartition // the partitions for which the coordinator has sent an error instead of an offset
}

// PartitionLag is a partition for which a group has committed an offset, or which a member reads.
type PartitionLag struct {
	Topic     string
	Partition int32
	Committed int64        // negative if there is none
	End       int64        // the high watermark, or diagnose.Unknown
	Member    *GroupMember // nil if nobody reads the partition
	start     int64        // the log start offset, or 0 if it is unknown
	inGaps    int64        // how many offsets from Committed to End have no record, because a loss has left a gap
}

// Lag returns how far the committed offset is behind the end, or [diagnose.Unknown].
func (p PartitionLag) Lag() int64 {
	if p.Committed < 0 || p.End < 0 {
		return diagnose.Unknown
	}
	return max(p.End-p.Committed-p.inGaps, 0)
}

func (p PartitionLag) position(group string) diagnose.Position {
	return diagnose.Position{Group: group, Topic: p.Topic, Partition: p.Partition, Offset: p.Committed, End: p.End}
}

// Compare sorts by topic and partition.
func (p PartitionLag) Compare(q PartitionLag) int {
	return cmp.Or(strings.Compare(p.Topic, q.Topic), cmp.Compare(p.Partition, q.Partition))
}

// Total returns the sum of the known lags, or [diagnose.Unknown] if there is none.
func (g GroupLag) Total() int64 {
	sum := int64(diagnose.Unknown)
	for _, p := range g.Partitions {
		sum = diagnose.AddKnown(sum, p.Lag())
	}
	return sum
}

// IsPartial reports whether the group may have more to read than Total says.
func (g GroupLag) IsPartial() bool { return !g.complete || len(g.Uncommitted) > 0 }

// Lags returns one GroupLag for each consumer group, in the order of groups, and with sorted partitions. The number of
// requests does not grow with the number of groups. The error says why the ends of some partitions are unknown.
func Lags(ctx context.Context, client *kgo.Client, groups ...Group) (lags []GroupLag, err error) {
	admin := kadm.NewClient(client)
	committed := admin.FetchManyOffsets(ctx, Names(groups)...)
	topics := kadm.TopicsSet{}
	for _, g := range groups {
		fetched, found := committed[g.Name]
		if !found {
			fetched.Err = errUndescribed
		}
		lag := GroupLag{Partitions: partitionsOf(fetched.Fetched, g.Members), Err: fetched.Err}
		fetched.Fetched.Each(func(o kadm.OffsetResponse) {
			if o.Err != nil {
				lag.unknownOffsets = append(lag.unknownOffsets, topicPartition{o.Topic, o.Partition})
			}
		})
		for _, p := range lag.Partitions {
			topics.Add(p.Topic)
		}
		lags = append(lags, lag)
	}
	const topicsPerRequest = 5000
	logs := newLagLogs()
	for some := range progress.Chunks(ctx, "reading the ends of topics", topics.Topics(), topicsPerRequest) {
		logs.add(ListLogs(ctx, admin, some...))
	}
	for i := range lags {
		lag := &lags[i]
		lag.complete = lag.Err == nil && committed[groups[i].Name].Fetched.Ok()
	}
	logs.fillIn(lags)
	leaveOutGaps(ctx, client, lags)
	return lags, logs.err
}

// partitionsOf returns the partitions that have committed offsets or are assigned to members, sorted.
func partitionsOf(committed kadm.OffsetResponses, members []GroupMember) []PartitionLag {
	found := map[topicPartition]PartitionLag{}
	committed.Each(func(o kadm.OffsetResponse) {
		if o.Err == nil {
			found[topicPartition{o.Topic, o.Partition}] = PartitionLag{Topic: o.Topic, Partition: o.Partition, Committed: o.At}
		}
	})
	for i := range members {
		members[i].Assigned.Each(func(topic string, partition int32) {
			p, isCommitted := found[topicPartition{topic, partition}]
			if !isCommitted {
				p = PartitionLag{Topic: topic, Partition: partition, Committed: diagnose.Unknown}
			}
			p.Member = &members[i]
			found[topicPartition{topic, partition}] = p
		})
	}
	return slices.SortedFunc(maps.Values(found), PartitionLag.Compare)
}

type topicPartition struct {
	topic     string
	partition int32
}

// isDeleted reports whether the error of an offset says that its topic does not exist any more.
func isDeleted(err error) bool {
	return errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID)
}

// TotalLags returns the lag of groups of all types, by name. It leaves out a group if a part of its lag is unknown.
// uncommitted counts the groups whose lag leaves out partitions without a committed offset.
func TotalLags(ctx context.Context, client *kgo.Client, groups []Group) (totals map[string]int64, uncommitted int) {
	totals = map[string]int64{}
	for some := range GroupsInParts(ctx, groups) {
		uncommitted += addTotalLags(ctx, client, some, totals)
	}
	return totals, uncommitted
}

// GroupsInParts splits a list of groups into parts whose offsets fit into memory together, and reports the progress.
func GroupsInParts(ctx context.Context, groups []Group) iter.Seq[[]Group] {
	const groupsPerPart = 2500
	return progress.Chunks(ctx, "reading the lag of groups", groups, groupsPerPart)
}

// addTotalLags does the work of TotalLags for one part of the groups.
func addTotalLags(ctx context.Context, client *kgo.Client, groups []Group, totals map[string]int64) (uncommitted int) {
	consumers, queues := SplitGroups(groups)
	lags, _ := Lags(ctx, client, consumers...) // an error also shows in lag.complete
	for i, lag := range lags {
		if lag.complete {
			totals[consumers[i].Name] = max(lag.Total(), 0) // the total of a group without offsets is Unknown, and counts as 0
		}
		if len(lag.Uncommitted) > 0 {
			uncommitted++
		}
	}
	if len(queues) == 0 {
		return uncommitted
	}
	described, _ := kadm.NewClient(client).DescribeShareGroupOffsets(ctx, Names(queues)...) // after an error, some groups are missing
	for name, g := range described {
		var total int64
		complete := g.Err == nil
		g.Offsets.Each(func(o kadm.ShareOffset) {
			switch {
			case isDeleted(o.Err): // nothing is left to read
			case o.Err != nil:
				complete = false
			case o.Lag >= 0:
				total += o.Lag
			case o.StartOffset < 0: // the group has never fetched from the partition, which counts as a lag of 0
			default: // the lag is unknown
				complete = false
			}
		})
		if complete {
			totals[name] = total
		}
	}
	return uncommitted
}
