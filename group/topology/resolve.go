package topology

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/lists"
)

// This file computes the partition counts for the topology of a Kafka Streams application.

// Status tells the members of a group why they cannot work.
type Status struct {
	Code   StatusCode
	Detail string
}

// StatusCode has the values of the protocol.
type StatusCode int8

const (
	StaleTopology                StatusCode = iota // the member's topology is older than the group's
	MissingSourceTopics                            // the user must create them
	IncorrectlyPartitionedTopics                   // the application stops
	MissingInternalTopics                          // the broker creates them
	ShutdownApplication                            // a member has asked all others to stop
	AssignmentDelayed
)

// Layout has the tasks and the partition counts that a topology needs, given the topics of a cluster.
type Layout struct {
	// Problem says why the group is not ready, or is nil. With any problem but MissingInternalTopics, the other
	// fields are not complete.
	Problem *Status
	// KeptCount is set if a repartition topic that is not joined has another count than a new one would get. That is no problem
	// here, but Kafka can stop the application with this status.
	KeptCount *Status

	Tasks           []int32          // the number of tasks of each subtopology
	Partitions      map[string]int32 // the number of partitions that each topic has or needs
	InputPartitions int              // the number of partitions that all subtopologies read together
	Missing         []Topic          // the internal topics that do not exist, with their partitions; sorted by name
}

// PartitionsOf returns how many partitions a topic has in the cluster.
type PartitionsOf func(topic string) (partitions int32, exists bool)

// Resolve works out the layout of a topology. It accepts the internal topics that exist, if they agree with each other. An error says
// that the topology is too large with these topics, or that it does not pass Check. It wraps kerr.StreamsInvalidTopology.
func Resolve(t *Topology, partitionsOf PartitionsOf) (*Layout, error) {
	l := &Layout{Partitions: map[string]int32{}}
	l.countSources(t, partitionsOf)
	if l.Problem != nil {
		return l, nil
	}
	if err := l.countRepartitionTopics(t); err != nil {
		return nil, err
	}
	derived := l.adoptExistingCounts(t, partitionsOf)
	l.copartition(t, derived) // topics that are joined with each other need the same count
	if l.Problem != nil {
		return l, nil
	}
	if err := l.countTasks(t); err != nil {
		return nil, err
	}
	l.checkKeptCounts(t, derived, partitionsOf)
	if l.Problem != nil {
		return l, nil
	}
	l.compareInternalTopics(t, partitionsOf)
	return l, nil
}

func (l *Layout) fail(code StatusCode, format string, args ...any) {
	l.Problem = &Status{code, fmt.Sprintf(format, args...)}
}

func (l *Layout) countSources(t *Topology, partitionsOf PartitionsOf) {
	var missing []string
	for i := range t.Subtopologies {
		for _, name := range t.Subtopologies[i].Sources {
			n, exists := partitionsOf(name)
			if !exists {
				missing = append(missing, name)
			}
			l.Partitions[name] = n
		}
	}
	if len(missing) > 0 {
		l.fail(MissingSourceTopics, "Source topics %s are missing.", Summarize(lists.Distinct(missing)))
	}
}

func (l *Layout) largestInput(s *Subtopology) (partitions int32) {
	for name := range s.Inputs() {
		partitions = max(partitions, l.Partitions[name])
	}
	return partitions
}

// countTasks gives each subtopology one task for each partition of its largest input. Its
// changelogs get one partition for each task. A changelog that several subtopologies share gets the largest of these counts.
func (l *Layout) countTasks(t *Topology) error {
	l.Tasks = make([]int32, len(t.Subtopologies))
	for i := range t.Subtopologies {
		l.Tasks[i] = l.largestInput(&t.Subtopologies[i])
		for name := range t.Subtopologies[i].Inputs() {
			l.InputPartitions += int(l.Partitions[name])
		}
	}
	if l.InputPartitions > MaxPartitions {
		return invalid("The topology reads at least %d partitions, but at most %d are allowed.", l.InputPartitions, MaxPartitions)
	}
	changelogs := map[string]int32{}
	for i := range t.Subtopologies {
		for _, topic := range t.Subtopologies[i].Changelogs {
			changelogs[topic.Name] = max(changelogs[topic.Name], l.Tasks[i])
		}
	}
	maps.Copy(l.Partitions, changelogs)
	internal := 0
	for name := range internalTopicsByName(t) {
		internal += int(l.Partitions[name])
	}
	if internal > MaxPartitions {
		return invalid("The internal topics of the topology need at least %d partitions, but at most %d are allowed.", internal, MaxPartitions)
	}
	return nil
}

func internalTopicsByName(t *Topology) map[string]*Topic {
	byName := map[string]*Topic{}
	for topic := range t.InternalTopics() {
		byName[topic.Name] = topic
	}
	return byName
}

// compareInternalTopics finds the internal topics that are missing, or that have another count. It does not compare settings.
func (l *Layout) compareInternalTopics(t *Topology, partitionsOf PartitionsOf) {
	byName := internalTopicsByName(t)
	var missing []Topic
	var names []string
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		topic := *byName[name]
		topic.Partitions = l.Partitions[name]
		found, exists := partitionsOf(name)
		switch {
		case !exists:
			missing = append(missing, topic)
			names = append(names, name)
		case found != topic.Partitions:
			l.Problem = differentCount(name, topic.Partitions, found)
			return
		}
	}
	if len(missing) > 0 {
		l.Missing = missing
		l.fail(MissingInternalTopics, "Internal topics are missing: %s", Summarize(names))
	}
}

func differentCount(topic string, expected, found int32) *Status {
	const text = "Existing topic %s has different number of partitions: expected %d, found %d"
	return &Status{IncorrectlyPartitionedTopics, fmt.Sprintf(text, topic, expected, found)}
}

// Summarize lists the first topics and counts the rest, in the words of Kafka.
func Summarize(topics []string) string {
	const limit = 3
	if len(topics) <= limit {
		return strings.Join(topics, ", ")
	}
	return fmt.Sprintf("%s and %d additional topics", strings.Join(topics[:limit], ", "), len(topics)-limit)
}
