package mirrors

import (
	"slices"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file lists what a switch must still wait for. The functions only inspect a Mirror, and send no requests.
//
// A topic's State goes from Following through Stopping, in which the leaders end the copy, to Promoted. A partition's State is what
// its leader reports, and may lag behind: a topic can be Promoted while a partition takes no writes yet.

// completenessObstacles returns which of the source's records, group offsets and ACLs this cluster still lacks. It needs the
// source's current log end offsets, so m must come from Refresh.
func (m *Mirror) completenessObstacles() Obstacles {
	// First look for problems with the copy as such. Only if there are none is it useful to compare offsets.
	all := slices.Concat(
		m.NotCompared(),
		m.copyObstacles(),
		m.truncationObstacles(),
		m.DrillObstacles(),
		m.logStartObstacles(),
		m.streamsObstacles(),
	)
	if len(all) > 0 {
		return all
	}
	for _, t := range m.Topics {
		if t.State == mirrorconfig.Following {
			all = append(all, t.incompletePartitions()...)
		}
	}
	return slices.Concat(all, m.groupOffsetObstacles(), m.ACLProblems())
}

// incompletePartitions returns the partitions that do not end where the source's do, or have an open transaction.
func (t Topic) incompletePartitions() (all Obstacles) {
	if len(t.SourceEnds) != len(t.Partitions) {
		all.add(t.Name, "the source reports on %d partitions, and this cluster has %d", len(t.SourceEnds), len(t.Partitions))
		return all
	}
	for i, p := range t.Partitions {
		switch end := t.SourceEnds[i]; {
		case end < 0:
			all.add(t.partitionName(i), unknownEnd)
		case end != p.End:
			all.add(t.partitionName(i), "the source ends at offset %d, and this cluster at %d", end, p.End)
		case p.OpenTransaction:
			all.add(t.partitionName(i), "a transaction is open at the source")
		}
	}
	return all
}

const unknownEnd = "the source does not say where its log ends"

// NotPromoted returns the partitions whose leaders take no writes yet. It looks at the topics in topicStates, or at all topics if
// no state is given.
func (m *Mirror) NotPromoted(topicStates ...mirrorconfig.State) (all Obstacles) {
	for _, t := range m.Topics {
		if len(topicStates) == 0 || slices.Contains(topicStates, t.State) {
			all = append(all, t.partitionsNotIn(mirrorstatus.Promoted)...)
		}
	}
	return all
}

// unfinishedPromotions returns the partitions whose promotion has begun, but that take no writes yet.
func (m *Mirror) unfinishedPromotions() Obstacles { return m.NotPromoted(mirrorconfig.Stopping) }

// verificationObstacles returns what the last step of a switch must wait for. That step checks that the source has no records
// beyond the copied ones. before describes the mirror at the start of the switch.
func (m *Mirror) verificationObstacles(before *Mirror) Obstacles {
	switchedStates := []mirrorconfig.State{mirrorconfig.Stopping, mirrorconfig.Promoted}
	all := append(m.NotCompared(), m.NotPromoted(switchedStates...)...)
	if !m.Compared {
		return all
	}
	// The check needs the source's log end offset of each partition.
	for _, t := range m.Topics {
		if t.State == mirrorconfig.Following { // it is no part of the switch
			continue
		}
		// If an earlier switch has promoted the topic, the source may have deleted it since, and then reports no ends for it.
		mayBeDeletedAtSource := before.stateOf(t.Name) == mirrorconfig.Promoted
		lacksEnds := len(t.SourceEnds) < len(t.Partitions) && !mayBeDeletedAtSource
		if lacksEnds || slices.Contains(t.SourceEnds, -1) {
			all.add(t.Name, unknownEnd)
		}
	}
	return all
}

// UncopiedRecords returns the promoted topics for which the source has records that this cluster lacks.
func (m *Mirror) UncopiedRecords() (all Obstacles) {
	for _, t := range m.Topics {
		if t.State != mirrorconfig.Promoted {
			continue
		}
		switch n := t.uncopiedOffsets(); {
		case t.Differs: // the copy had records that the source lacks (diverged), or lacked tombstones or markers (stale)
			all.add(t.Name, "it was diverged or stale at its switch, so the source may have other records")
		case n > 0:
			all.add(t.Name, "only the source has %s; a producer may still write there", text.Count(n, "offset"))
		}
	}
	return all
}

// uncopiedOffsets returns how many offsets the source has beyond those that were copied before the topic was promoted.
func (t Topic) uncopiedOffsets() (offsets int64) {
	for i, end := range t.SourceEnds {
		if i >= len(t.Partitions) { // only the source has this partition
			offsets += max(end, 0)
		} else if t.Partitions[i].State == mirrorstatus.Promoted {
			offsets += max(end-t.Partitions[i].Copied, 0)
		}
	}
	return offsets
}
