package mirrors

import (
	"slices"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file has the checks for Kafka Streams applications (streams groups). An application's state is in its internal topics,
// and is correct only together with the group's offsets, so both must be switched together. A switch can miss a topic in two ways:
//
//   - Uncopied (LeftOut): the mirror does not copy it. The messages say "the mirror leaves out".
//   - Unselected: the mirror copies it, but the running command does not select it. The messages say "--topics leaves out".

const listedTopics = 10

// StreamsNotes explains which applications could not continue here with their state after a switch or drill of the selected topics.
// The notes only warn.
func (m *Mirror) StreamsNotes() []string {
	var all Obstacles
	for _, g := range m.applications() {
		all = append(all, m.threatsToState(g)...)
		if names := streamsTopics(g, isUncopiedInputTopic); len(names) > 0 {
			all.add("group "+g.Name, "the mirror leaves out its input topics %s; let --topics of gracchus mirror create match them",
				text.List(names, listedTopics))
		}
		if names := streamsTopics(g, m.isUnselectedInternalTopic); len(names) > 0 {
			all.add("group "+g.Name, "--topics leaves out its internal topics %s, so the application cannot run here yet",
				text.List(names, listedTopics))
		}
	}
	return all.Lines()
}

// streamsObstacles returns what blocks a switch, because applications would get a state that does not fit their offsets. That is less
// than StreamsNotes warns of. Input topics do not count. An unselected internal topic counts only while the application runs at the
// source, and so can still change the state in that topic.
func (m *Mirror) streamsObstacles() (all Obstacles) {
	for _, g := range m.applications() {
		all = append(all, m.threatsToState(g)...)
		if names := streamsTopics(g, m.isUnselectedInternalTopic); len(names) > 0 && g.MembersAtSource {
			all.add("group "+g.Name, "it still runs at the source, and --topics leaves out its internal topics %s; stop it, or take those too",
				text.List(names, listedTopics))
		}
	}
	return all
}

// applications returns the streams groups that use a selected topic which is still a copy, and so needs the source.
func (m *Mirror) applications() []mirrorstatus.Group {
	// g.StreamsTopics also has the topics that are not selected. Their state in m is NoState, for which needsSource is false.
	isSelectedCopy := func(t mirrorstatus.StreamsTopic) bool { return needsSource(m.stateOf(t.Name)) }
	return lists.Filter(m.Groups, func(g mirrorstatus.Group) bool { return slices.ContainsFunc(g.StreamsTopics, isSelectedCopy) })
}

// threatsToState returns why an application's state here would be missing or outdated.
func (m *Mirror) threatsToState(g mirrorstatus.Group) (all Obstacles) {
	if names := streamsTopics(g, isUncopiedInternalTopic); len(names) > 0 {
		all.addLasting("group "+g.Name, "the mirror leaves out its internal topics %s, "+
			"so the application would begin here without its state; "+
			"let --topics of gracchus mirror create match them, or leave the group out with --groups", text.List(names, listedTopics))
	}
	if g.MembersHere && m.hasFollowingInternalTopic(g) {
		all.add("group "+g.Name, "it has members here while its internal topics follow; they cannot write, and their state falls behind, "+
			"so stop them until the switch")
	}
	return all
}

// TopicsLeftOut returns the topics of a group's topology that no mirror copies. The result is never nil.
func TopicsLeftOut(g mirrorstatus.Group) []string {
	return append([]string{}, streamsTopics(g, func(t mirrorstatus.StreamsTopic) bool { return t.LeftOut })...)
}

// streamsTopics returns the names of the wanted topics of a group's topology.
func streamsTopics(g mirrorstatus.Group, wanted func(mirrorstatus.StreamsTopic) bool) (names []string) {
	for _, t := range g.StreamsTopics {
		if wanted(t) {
			names = append(names, t.Name)
		}
	}
	return names
}

func isUncopiedInternalTopic(t mirrorstatus.StreamsTopic) bool { return t.LeftOut && t.IsInternal() }

func isUncopiedInputTopic(t mirrorstatus.StreamsTopic) bool { return t.LeftOut && !t.IsInternal() }

// isUnselectedInternalTopic reports whether t is a copied internal topic that the command does not select, and that takes no writes here.
func (m *Mirror) isUnselectedInternalTopic(t mirrorstatus.StreamsTopic) bool {
	if m.selects == nil || m.selects(t.Name) { // m.selects is the running command's filter; nil means all topics
		return false
	}
	state := mirrorconfig.State(t.State)
	takesWrites := state.IsSwitched() || state.InDrill()
	return t.IsInternal() && !t.LeftOut && !takesWrites
}

// hasFollowingInternalTopic reports whether one of the group's internal topics is selected and follows the source.
func (m *Mirror) hasFollowingInternalTopic(g mirrorstatus.Group) bool {
	return slices.ContainsFunc(g.StreamsTopics, func(t mirrorstatus.StreamsTopic) bool {
		return t.IsInternal() && m.stateOf(t.Name) == mirrorconfig.Following
	})
}

// repartitionTopics returns the topics whose records the applications delete as soon as they have processed them.
func (m *Mirror) repartitionTopics() map[string]bool {
	found := map[string]bool{}
	for _, g := range m.Groups {
		for _, t := range g.StreamsTopics {
			if t.Role == mirrorstatus.Repartition {
				found[t.Name] = true
			}
		}
	}
	return found
}

// DrilledStateNote names the applications whose instances may have kept state of a drill on their disks.
func (m *Mirror) DrilledStateNote() []string {
	isDrilled := func(t mirrorstatus.StreamsTopic) bool {
		return t.Role == mirrorstatus.Changelog && m.stateOf(t.Name).InDrill()
	}
	return m.GroupNote("if these applications have run here, their instances still have the state of the drill; delete their state.dir",
		func(g mirrorstatus.Group) bool { return slices.ContainsFunc(g.StreamsTopics, isDrilled) })
}
