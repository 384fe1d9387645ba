package compare

import (
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// Candidate decides whether a mirror can begin to copy a topic of the source cluster (original) into a topic that exists in
// this cluster already (own). starts has the source's log start offset of each partition, or −1 if it is unknown. In the
// result, Refusal is permanent and Error is temporary. If both are empty, the mirror can begin.
//
// The typical candidate is the fenced topic of an old source, when a mirror in the opposite direction begins after a switch.
func Candidate(original Original, own LocalTopic, starts []int64) mirrorstatus.Candidate {
	state := mirrorconfig.StateOf(own.Settings)
	ownPartitions := own.partitionCount() // 0 while the topic is being created
	sourcePartitions := original.partitionCount()
	c := mirrorstatus.Candidate{Fenced: state == mirrorconfig.Fenced, SourceStarts: starts}
	err := original.Err
	if err == nil {
		err = original.Settings.Err
	}
	switch {
	case source.StateOf(err).NeedsOperator(): // an error that does not go away by itself
		c.Refusal = err.Error()
	case err != nil:
		c.Error = err.Error()
	case own.Deleting || ownPartitions == 0:
		c.Error = "the topic is being created or deleted here"
	case state.IsCopy():
		c.Refusal = "it follows the mirror " + own.Settings[mirrorconfig.TopicMirror]
	case original.ID != own.ID:
		c.Refusal = "the source's topic has another id, so both have no common history; delete the topic here to copy the source's"
	case !original.Settings.State.IsOrdinary(): // it is fenced, or is a copy itself
		c.Refusal = "the source's topic is " + string(original.Settings.State) +
			", so neither cluster would take writes; run this command against the cluster that is to get the copy, after a switch"
	case ownPartitions > sourcePartitions:
		c.Refusal = "it has more partitions here than at the source; add them there, or delete the topic here"
	case hasStalePartition(own):
		c.Refusal = "it was stale at its switch; delete the topic to copy it again"
	case slices.Contains(starts, -1):
		c.Error = "the source does not say where its log starts"
	}
	return c
}

// hasStalePartition reports whether an earlier mirror has marked a partition of the topic as stale. Such a partition has missed
// tombstones or markers, so it may still have deleted records.
func hasStalePartition(own LocalTopic) bool {
	reasons := slices.Collect(maps.Values(mirrorconfig.Stopped(own.Settings)))
	return slices.Contains(reasons, string(mirrorstatus.Stale))
}
