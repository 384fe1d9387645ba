package review

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// localLog is a log on this broker.
type localLog struct {
	id    protocol.TopicID // zero if the log does not know it
	epoch int32            // its latest leader epoch, or −1
	empty bool             // it never had a record
}

// comparison has what one broker knows about one topic. Its methods are pure.
type comparison struct {
	broker int32
	logs   map[int32]localLog // by partition
	// complete means that all log directories work. Otherwise the broker may have more logs.
	complete bool
	// expectLogs means that a restored partition without a log may be on another broker.
	expectLogs bool

	assignment *zkmeta.TopicAssignment // nil if ZooKeeper does not have the topic
	// restored has the leader epochs of this broker's partitions that had no leader since the restore.
	restored map[int32]int32
	// replaceable means that the topic's id is only that of the backup. Log directories may have a newer one.
	replaceable bool
	previous    Report
}

// report returns the differences. leftovers are logs without records that belong to an earlier topic of this
// name. They only block the current topic.
func (c *comparison) report() (r Report, leftovers []int32) {
	r = Report{Strays: map[int32]Reason{}, Missing: map[int32][]int32{}}
	for partition, log := range c.logs {
		switch reason := c.whyStray(partition, log); {
		case reason == OtherID && log.empty && !c.replaceable:
			leftovers = append(leftovers, partition)
		case reason != "":
			r.Strays[partition] = reason
		}
	}
	for partition, reason := range c.previous.Strays {
		if _, here := c.logs[partition]; !here && !c.complete {
			r.Strays[partition] = reason
		}
	}
	// The operator has given up certain logs for certain reasons. If anything has changed, ask again.
	r.Discard = c.previous.Discard && len(r.Strays) > 0 && isSubset(r.Strays, c.previous.Strays)
	for partition := range c.restored {
		if c.isMissing(partition) {
			r.Missing[partition], r.TopicID = c.assignment.Partitions[partition].Replicas, c.assignment.ID.String()
		}
	}
	return r, leftovers
}

func isSubset(some, all map[int32]Reason) bool {
	return !slices.ContainsFunc(slices.Collect(maps.Keys(some)), func(partition int32) bool { return some[partition] != all[partition] })
}

// whyStray returns "" if the restored state accounts for the log.
func (c *comparison) whyStray(partition int32, log localLog) Reason {
	epoch, restored := c.restored[partition]
	switch {
	case c.assignment == nil:
		return UnknownTopic
	case c.hasOtherID(log):
		return OtherID
	case !slices.Contains(c.assignment.Partitions[partition].Replicas, c.broker):
		return Unassigned
	case restored && log.epoch > epoch:
		return NewerEpoch
	case c.previous.Strays[partition] == Diverged:
		return Diverged
	}
	return ""
}

func (c *comparison) hasOtherID(log localLog) bool {
	return !log.id.IsZero() && !c.assignment.ID.IsZero() && log.id != c.assignment.ID
}

// isMissing reports whether this broker had no log of a restored partition. It creates an empty log when the
// controller names it as a replica, so later starts rely on the previous report.
func (c *comparison) isMissing(partition int32) bool {
	before := c.previous.Missing[partition] != nil && c.previous.TopicID == c.assignment.ID.String()
	log, here := c.logs[partition]
	if here && !c.hasOtherID(log) {
		return before && log.empty
	}
	return before || c.expectLogs && c.complete
}

// deletingSettings lists the settings of a topic that can delete records, or returns "".
func deletingSettings(cfg *config.Topic, internal bool) string {
	var all []string
	if cfg.Delete && cfg.RetentionMS >= 0 {
		all = append(all, fmt.Sprintf("retention.ms=%d", cfg.RetentionMS))
	}
	if cfg.Delete && cfg.RetentionBytes >= 0 {
		all = append(all, fmt.Sprintf("retention.bytes=%d", cfg.RetentionBytes))
	}
	// Coordinators read only the latest record of each key, so their topics lose nothing by compaction.
	if cfg.Compact && !internal {
		all = append(all, "cleanup.policy=compact")
	}
	if cfg.UncleanLeaderElection {
		all = append(all, "unclean.leader.election.enable=true")
	}
	return strings.Join(all, " ")
}
