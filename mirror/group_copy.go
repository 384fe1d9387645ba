package mirror

import (
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file decides which of a group's offsets at the source are committed here.
//
// The group's consumers may have moved to this cluster, and their offsets must then not be set back. So a round normally commits only
// if the source's offset differs from the copied offset. For example, the copied offset is 100 and the group is at 120 here. While the
// source stays at 100, nothing is committed. If an operator resets the source to 50, then 50 is committed here.
//
// That holds for a copied offset in the normal state, CopyCurrent. In any other state, such as CopyDue, the source's offset has
// yet to replace the offset here, whether it has changed or not.

// copiedTopicChanges returns what to store and commit in the topics that follow the source. reports describes their logs here.
// It also sets two fields of the group's status:
//   - Behind lists the topics whose offsets cannot be copied in full yet.
//   - Ahead says that the group has got further here than at the source.
func (g *groupJob) copiedTopicChanges(offsetsHere offsets, reports leaderReports) (changes []group.CopyChange) {
	var behind []string
	for tp, atSource := range g.sourceOffsets {
		if g.topics.state(tp.Topic) != mirrorconfig.Following {
			continue
		}
		report := reports[tp]
		if report.State != mirrorstatus.Following { // this partition gets no records from the source now
			behind = append(behind, tp.Topic)
			continue
		}
		here := offsetOf(offsetsHere, tp)
		target := g.targetOffset(tp) // the offset that the group should get here; normally atSource
		newCopy, commit := g.compareOffsets(tp, target, here, report)
		if newCopy != target && report.End < report.SourceEnd { // the records up to the target have not arrived yet
			behind = append(behind, tp.Topic)
		}
		canCommit := newCopy.Offset >= 0 && !g.MembersHere
		if commit && canCommit {
			changes = append(changes, g.storeAndCommit(tp, newCopy))
			continue
		}
		changes = append(changes, g.storeOnly(tp, newCopy, g.stateWithoutCommit()))
		if here.Offset > max(atSource.Offset, 0) {
			g.Ahead = true
		}
	}
	if g.hasConsumedOnlyHere(offsetsHere, reports) {
		g.Ahead = true
	}
	g.Behind = lists.Distinct(behind)
	return changes
}

// stateWithoutCommit returns the state for a copied offset that is stored but not committed. The state says whether a later round
// makes up for the commit (CopyDue) or not (CopyCurrent). Normally it must not, because that could set the group back.
func (g *groupJob) stateWithoutCommit() group.CopyState {
	if g.MembersHere && g.inDrill {
		return group.CopyDue // the members only test this cluster, so the source's offset must later replace theirs
	}
	return group.CopyCurrent
}

// hasConsumedOnlyHere reports whether the group has consumed from a copied partition in which it has no offset at the source.
func (g *groupJob) hasConsumedOnlyHere(offsetsHere offsets, reports leaderReports) bool {
	for tp, here := range offsetsHere {
		_, isAtSource := g.sourceOffsets[tp]
		report := reports[tp]
		if !isAtSource && report.State == mirrorstatus.Following && here.Offset > report.Start {
			return true
		}
	}
	return false
}

// targetOffset returns the offset to copy. That is the source's offset, or the copied offset if a queue has lost its start
// offset at the source.
func (g *groupJob) targetOffset(tp protocol.TopicPartition) source.Offset {
	atSource := g.sourceOffsets[tp]
	if stored, hasCopy := g.copies[tp]; hasCopy && atSource.Offset < 0 {
		return sourceOffsetOf(stored)
	}
	return atSource
}

// compareOffsets returns a partition's new copied offset, and whether it should replace the offset here. That is normally the
// target, limited to the end of the log here. One of three rules decides about the commit:
//   - RaiseOffset commits if the new copied offset is higher than the offset here.
//   - ReplaceOffset commits if it differs from the offset here, even if it is lower.
//   - FollowOffset commits if it has changed since the last round. As an exception, a rise at the source does not set back a
//     group that may have got further here unnoticed.
func (g *groupJob) compareOffsets(
	tp protocol.TopicPartition, target, here source.Offset, report mirrorstatus.Partition,
) (newCopy source.Offset, commit bool) {
	stored, hasCopy := g.copies[tp]
	isFirstComparison := !hasCopy
	// An offset here suggests that the group has moved here, if it has left the source and the mirror has created the topic.
	// In an older topic, the offset may date from before the mirror.
	mayHaveMovedHere := !g.MembersAtSource && !g.topics.predatesMirror(tp.Topic)
	switch {
	case g.isQueueAtSource && here.Offset <= report.Start:
		// The queue may be at the log start because its topic was deleted and copied again. The copied offset then says
		// nothing.
		return compare.RaiseOffset(target, here, report.End)
	case g.internalTopicFollows():
		// The internal topics of this streams group are copied from the source, and only the source's offset matches their contents.
		return compare.ReplaceOffset(target, here, report.End)
	case isFirstComparison && mayHaveMovedHere:
		// Keep the progress that the group may have made here.
		return compare.RaiseOffset(target, here, report.End)
	case isFirstComparison, stored.State != group.CopyCurrent:
		// The source's offset has yet to replace the offset here.
		return compare.ReplaceOffset(target, here, report.End)
	}
	lastSeen := sourceOffsetOf(stored)
	newCopy, commit = compare.FollowOffset(target, here, lastSeen, report.End)
	// The source's offset has advanced, but the offset here has advanced further. A commit would set the group back.
	hasOvertaken := lastSeen.Offset < newCopy.Offset && newCopy.Offset < here.Offset
	if hasOvertaken && g.mayHaveAdvancedUnseen() {
		return newCopy, false
	}
	return newCopy, commit
}

// mayHaveAdvancedUnseen reports whether the offsets here may have risen although no round has seen members here. The start offset
// of a queue rises when retention deletes records. A consumer group may have moved here while its offsets were not being compared.
func (g *groupJob) mayHaveAdvancedUnseen() bool {
	if g.MembersAtSource {
		return false // the group still works at the source
	}
	mayHaveConsumedUnseen := g.local.hadMembers && !g.comparedLastRound // hadMembers: here, at any earlier time
	return g.isQueueAtSource || mayHaveConsumedUnseen
}
