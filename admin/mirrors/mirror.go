// Package mirrors has the client side of the mirror commands.
//
// It describes mirrors (Mirror), carries out a switch (Switch) or a drill (Drill), and makes existing topics follow (Follow). Only a
// Fence, which stops the source's producers, connects to the source. Everything else reaches the source through this cluster's
// brokers.
//
// Package mirror defines the words of mirrors. A group follows, as a topic does, while the mirror copies its offsets. An obstacle is
// something that a step still waits for. It is lasting if it needs an operator.
//
// A topic's State (package mirrorconfig) tells its leaders what to do. A partition's State (package mirrorstatus) is what its leader
// reports.
package mirrors

import (
	"cmp"
	"slices"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// Mirror is what all brokers report about a mirror.
type Mirror struct {
	Name     string
	Settings map[string]string      // by the keys of package mirrorconfig
	Topics   []Topic                // sorted by name
	Problems []mirrorstatus.Problem // the topics of the source that cannot be copied
	Groups   []mirrorstatus.Group
	ACLs     ACLCopy

	Compared        bool     // the controller's last comparison has reached the source
	Errors          []string // why brokers have not compared the clusters, or have not responded
	GroupErrors     []string // why some groups may be missing
	GroupsListed    int      // how many matching groups the source lists
	GroupsUnchecked int      // how many of those no coordinator here has compared
	QueuesHidden    bool     // the source refuses to name the queues that have never had a member

	selects func(topic string) bool // the topics to which a command has limited this description; nil means all
}

// Topic is a topic of a mirror.
type Topic struct {
	Name       string
	State      mirrorconfig.State
	Partitions []mirrorstatus.Partition
	SourceEnds []int64 // the source's log end offsets by partition; −1 if unknown
	CopyEnds   []int64 // by partition: the offset at which the copying ended, so that the topic could take writes
	Differs    bool    // the records of a partition differ from the source's, or did so at the topic's switch
}

// Names returns the topics that are in one of the given states. Without states, it returns all topics.
func (m *Mirror) Names(states ...mirrorconfig.State) []string {
	return m.NamesIf(func(s mirrorconfig.State) bool { return len(states) == 0 || slices.Contains(states, s) })
}

// NamesIf returns the topics whose state passes a test.
func (m *Mirror) NamesIf(test func(mirrorconfig.State) bool) (names []string) {
	for _, t := range m.Topics {
		if test(t.State) {
			names = append(names, t.Name)
		}
	}
	return names
}

// Has reports whether the description has a topic.
func (m *Mirror) Has(topic string) bool { return m.stateOf(topic) != mirrorconfig.NoState }

func (m *Mirror) stateOf(topic string) mirrorconfig.State {
	i, found := slices.BinarySearchFunc(m.Topics, topic, func(t Topic, name string) int { return cmp.Compare(t.Name, name) })
	if found {
		return m.Topics[i].State
	}
	return mirrorconfig.NoState
}

// Diagnosis returns the mirror's problems for package diagnose.
func (m *Mirror) Diagnosis() diagnose.Mirror {
	obstacles := slices.Concat(
		m.copyObstacles(),
		m.unfinishedPromotions(),
		m.GroupProblems(),
		m.ACLProblems(),
		m.ACLsLeftPaused(),
		m.DeletedBeforeCopy(),
		m.NotSearching(),
	)
	progress := m.Progress()
	if progress.isStuck() {
		obstacles.add("the copy", "it does not catch up; check the link, the source's quotas and gracchus.mirror.max.bytes.per.second")
	}
	needOperator := obstacles.Lasting() // an obstacle is lasting if waiting will not help
	mayPass := slices.DeleteFunc(obstacles, func(o Obstacle) bool { return o.Lasting })
	d := diagnose.Mirror{
		Name:    m.Name,
		Lag:     progress.String(),
		Stopped: needOperator.Lines(),
		Lacking: m.UncopiedRecords().Lines(),
		Waiting: slices.Concat(
			mayPass.Lines(),
			// The next three kinds of obstacles can be marked as lasting, so that a switch does not wait for them. But they can
			// go away without the operator, so the diagnosis lists them here.
			m.truncationObstacles().Lines(),
			m.DrillObstacles().Lines(),
			m.logStartObstacles().Lines(),

			m.StreamsNotes(),
		),
	}
	// An unreachable source is a problem only while the mirror still needs it. After a switch, the source may be gone for good.
	looksForNewTopics := m.Settings[mirrorconfig.Topics] != ""
	if looksForNewTopics || len(m.NamesIf(needsSource)) > 0 {
		d.Unreachable = m.Errors
	}
	return d
}

func needsSource(s mirrorconfig.State) bool { return s.ExpectsSource() || s.InDrill() }
