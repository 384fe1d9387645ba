package mirrors

import (
	"slices"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file has the table and the notes that describe a mirror. The commands and the console both show them.

// Row is one partition in the table of a mirror. A number is −1 if it is unknown, or has no meaning in the partition's state.
type Row struct {
	Topic                  string
	Partition              int32
	State                  mirrorstatus.State
	Reason                 string
	End, SourceEnd         int64 // the high watermarks here and at the source
	LagRecords, LagSeconds int64
	Missed                 int64 // the offsets that the source had deleted before they could be copied
}

// Rows returns all partitions in the order of their names.
func (m *Mirror) Rows() (rows []Row) {
	for _, t := range m.Topics {
		for i, p := range t.Partitions {
			sourceEnd, lag := t.sourceEndAndLag(i)
			seconds := p.LagMS / 1000
			if !t.measuresLag() || p.State == mirrorstatus.Unknown {
				seconds = -1
			}
			rows = append(rows, Row{
				Topic:      t.Name,
				Partition:  p.Partition,
				State:      p.State,
				Reason:     p.Reason,
				End:        p.End,
				SourceEnd:  sourceEnd,
				LagRecords: lag,
				LagSeconds: seconds,
				Missed:     p.Missed,
			})
		}
	}
	return rows
}

// sourceEndAndLag returns the source's end offset for partition i, and how many records this cluster lacks.
func (t Topic) sourceEndAndLag(i int) (sourceEnd, lag int64) {
	report := t.Partitions[i]
	if report.State == mirrorstatus.Promoted && i < len(t.SourceEnds) {
		// The leader no longer fetches from the source, so its report lacks the source's present end. t.SourceEnds has it.
		copyEnd := report.Copied
		return t.SourceEnds[i], lagAfterPromotion(copyEnd, t.SourceEnds[i])
	}
	// Two states of the whole topic have no meaningful lag. A fenced topic refuses producers, because its clients move away to
	// another cluster. A discarding topic is being truncated.
	if t.State == mirrorconfig.Fenced || t.State.IsDiscarding() {
		return -1, -1
	}
	return report.SourceEnd, report.Lag()
}

// lagAfterPromotion returns how many offsets the source has got since the copy ended, including those that it has deleted again.
// It returns −1 if the source's end is unknown.
func lagAfterPromotion(copyEnd, sourceEnd int64) int64 {
	if sourceEnd < 0 {
		return -1
	}
	return max(sourceEnd-max(copyEnd, 0), 0)
}

// measuresLag reports whether the leaders of a topic measure their lag behind the source.
func (t Topic) measuresLag() bool {
	return t.State == mirrorconfig.Following || t.State == mirrorconfig.Drill
}

// Notes returns the lines below the table: why partitions have stopped, and what the mirror does not copy.
func (m *Mirror) Notes() []string {
	inBothClusters := func(g mirrorstatus.Group) bool { return g.MembersAtSource && g.MembersHere }
	return slices.Concat(
		m.Errors,
		m.notFollowing().Lines(),
		m.unfinishedPromotions().Lines(),
		m.truncationObstacles().Lines(),
		m.DrillObstacles().Lines(),
		m.UncopiedRecords().Lines(),
		m.DeletedBeforeCopy().Lines(),
		m.GroupProblems().Lines(),
		m.ACLProblems().Lines(),
		m.ACLsLeftPaused().Lines(),
		m.logStartObstacles().Lines(),
		m.NotSearching().Lines(),
		m.AheadNote(),
		m.BacklogNotes(),
		m.StreamsNotes(),
		m.Expired().Lines(),
		m.awaitingTurns().Lines(),
		m.GroupNote("these groups have members in both clusters, so records are processed twice", inBothClusters),
	)
}

// AheadNote names the groups that have no members here, but higher offsets than at the source. After a switch they would skip
// records that they have not read.
func (m *Mirror) AheadNote() []string {
	return m.GroupNote("these groups have read further here than at the source; if that was a trial, reset them",
		func(g mirrorstatus.Group) bool { return g.Ahead && !g.MembersHere })
}

// BacklogNotes says which queues may skip their backlog after a switch.
func (m *Mirror) BacklogNotes() []string {
	notes := m.GroupNote("these queues have no start offset in a partition with records, so their first worker here may skip those; "+
		"set share.auto.offset.reset=earliest at the source, or reset them here", func(g mirrorstatus.Group) bool { return g.Unstarted })
	if m.QueuesHidden { // the source refuses to name the queues that have never had a worker
		notes = append(notes, "if the source has queues that never had a worker, they lack their settings here and may skip their backlog; "+
			"allow the mirror's user DescribeConfigs on that cluster")
	}
	return notes
}

// GroupNote returns one line with the note and the groups for which applies is true. It returns nil if there is no such group.
func (m *Mirror) GroupNote(note string, applies func(mirrorstatus.Group) bool) []string {
	const listed = 20 // the most names in the line
	var names []string
	for _, g := range m.Groups {
		if applies(g) {
			names = append(names, g.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{note + ": " + text.List(names, listed)}
}
