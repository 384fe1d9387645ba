package review

import (
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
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
	// allDirsWork is false if a log directory has failed. The broker may then have more logs.
	allDirsWork bool
	// expectLogs is false if it is normal that logs are absent: the log directories are new, or there is no other broker.
	expectLogs bool

	assignment *zkmeta.TopicAssignment // nil if ZooKeeper does not have the topic
	// restoredEpochs has this broker's partitions that have had no leader since the restore, each with its leader epoch in ZooKeeper.
	restoredEpochs map[int32]int32
	// With idMayBeOutdated, the topic may have been deleted and created again after the backup. A log with another id may then
	// belong to the newer topic.
	idMayBeOutdated bool
	previous        Report // this broker's last report on the topic
}

// report returns the stray and the missing logs. leftovers are the partitions whose logs are empty and belong to an earlier
// topic of this name. The caller deletes those logs, because they would otherwise keep the current topic from using the name.
func (c *comparison) report() (r Report, leftovers []int32) {
	r.Strays, leftovers = c.findStrays()
	// Discard is the operator's decision to give up the stray logs of the previous report. If there are other logs or reasons now,
	// the operator must decide again.
	r.Discard = c.previous.Discard && len(r.Strays) > 0 && isSubset(r.Strays, c.previous.Strays)
	r.Missing = map[int32][]int32{}
	for partition := range c.restoredEpochs {
		if c.isMissing(partition) {
			r.Missing[partition] = c.assignment.Partitions[partition].Replicas
			r.TopicID = c.assignment.ID.String()
		}
	}
	return r, leftovers
}

func (c *comparison) findStrays() (strays map[int32]Reason, leftovers []int32) {
	strays = map[int32]Reason{}
	for partition, log := range c.logs {
		reason := c.whyStray(partition, log)
		isOfEarlierTopic := reason == OtherID && !c.idMayBeOutdated
		switch {
		case isOfEarlierTopic && log.empty:
			leftovers = append(leftovers, partition)
		case reason != "":
			strays[partition] = reason
		}
	}
	if !c.allDirsWork { // a stray log that has vanished may be in the failed directory, so keep reporting it
		for partition, reason := range c.previous.Strays {
			if _, here := c.logs[partition]; !here {
				strays[partition] = reason
			}
		}
	}
	return strays, leftovers
}

func isSubset(some, all map[int32]Reason) bool {
	for partition, reason := range some {
		if all[partition] != reason {
			return false
		}
	}
	return true
}

// whyStray returns why a log is stray, or "" if the restored metadata accounts for it.
func (c *comparison) whyStray(partition int32, log localLog) Reason {
	epoch, restored := c.restoredEpochs[partition]
	switch {
	case c.assignment == nil:
		return UnknownTopic
	case c.hasOtherID(log):
		return OtherID
	case !slices.Contains(c.assignment.Partitions[partition].Replicas, c.broker):
		return Unassigned
	case restored && log.epoch > epoch:
		return NewerEpoch
	case c.previous.Strays[partition] == Diverged: // only replication can find that out, so keep the earlier result
		return Diverged
	}
	return ""
}

func (c *comparison) hasOtherID(log localLog) bool {
	return commitlog.IsOtherTopic(log.id, c.assignment.ID)
}

// isMissing reports whether the log of a restored partition counts as missing. The partition may have been reassigned after the
// backup, so that another broker has its records. This broker must then not lead it with an empty log.
func (c *comparison) isMissing(partition int32) bool {
	wasMissing := c.previous.Missing[partition] != nil && c.previous.TopicID == c.assignment.ID.String()
	log, here := c.logs[partition]
	if here && !c.hasOtherID(log) {
		// The broker creates an empty log as soon as the controller names it as a replica. That log does not replace the missing one.
		return wasMissing && log.empty
	}
	// The log is absent. While a log directory has failed, the log could be there, so only an earlier report makes it missing.
	return wasMissing || (c.expectLogs && c.allDirsWork)
}
