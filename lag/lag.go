// Package lag computes the lag of consumer groups and share groups, and counts the records that they lose to retention.
//
// A "check" is a periodic search for records that were deleted before a group has read them. These are the group's "loss". A scrape is
// one reading of the metrics. The end of a partition is its high watermark.
package lag

import (
	"iter"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica"
)

// Unknown is the value of End and Lag if the partition's leader has not responded.
const Unknown = -1

// Lag is the lag of a group in one partition.
type Lag struct {
	Group string
	protocol.TopicPartition
	Committed int64
	// End is the high watermark of the partition. Lag is the number of offsets from
	// Committed to End that are in no gap, and never below 0. Both are Unknown if the partition's leader has
	// not responded.
	End, Lag int64
}

func (l *Lag) setEnd(end int64, gaps record.Gaps) {
	l.End = end
	l.Lag = gaps.Between(l.Committed, end)
}

// Groups is what this package reads of a *group.Coordinator.
type Groups interface {
	AllOffsets() iter.Seq2[string, group.CommittedOffset]
	ChangedOffsets(changed func(id string, offsets []group.CommittedOffset))
	FetchOffsets(dst []group.CommittedOffset, id string, partitions []protocol.TopicPartition) ([]group.CommittedOffset, error)
	ShareGroups() []group.ShareOverview
	TakeProgress() []group.Progress
}

// Reporter reports the lag of the groups that this broker coordinates. The reports of all
// brokers together contain all groups.
type Reporter struct {
	Groups Groups
	View   *cluster.View
	Peers  peer.Sender
	// Replicas gives the offsets of the partitions that this broker leads, which saves a request. It may be nil.
	Replicas *replica.Replicas

	gapCache gapCache
}
