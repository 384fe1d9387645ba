// Package topology has the topology of a Kafka Streams application (KIP-1071). It checks a topology, and works out
// its tasks and its internal topics from the topics of a cluster.
//
// A "count" is the number of partitions of a topic. The user creates the source topics, and the broker the internal ones. The package
// is pure. The group coordinator uses it, and so do the commands that say why a group is not ready.
package topology

import (
	"cmp"
	"iter"
	"slices"
)

// The limits of a topology.
const (
	MaxSubtopologies = 10_000
	// MaxPartitions limits the partitions that all subtopologies read, and so the tasks. It also limits the
	// partitions of all internal topics.
	MaxPartitions = 100_000
)

// Topology says which topics an application reads and needs. Some are "internal": they are created for the application, to pass
// records between subtopologies (repartition topics) or to back up a state store (changelogs). A Topology is immutable once it is shared.
type Topology struct {
	Epoch         int32 // the version of the topology
	Subtopologies []Subtopology
}

// Subtopology is a part of a topology that runs as one task for each partition of its inputs.
type Subtopology struct {
	ID                 string
	Sources            []string // the user's topics that it reads
	RepartitionSources []Topic  // the internal topics that it reads
	RepartitionSinks   []string // the internal topics that it writes
	Changelogs         []Topic  // the changelogs of its state stores
	CopartitionGroups  []CopartitionGroup
}

// Topic is an internal topic.
type Topic struct {
	Name              string
	Partitions        int32 // 0 if the topology leaves it open
	ReplicationFactor int16 // 0 is the broker's default
	Configs           []Config
}

// Config is a setting of an internal topic.
type Config struct{ Name, Value string }

// CopartitionGroup names inputs of a subtopology that need the same number of partitions, because it joins them.
type CopartitionGroup struct {
	Sources            []int16 // indexes into Subtopology.Sources
	RepartitionSources []int16 // indexes into Subtopology.RepartitionSources
}

// Sort sorts the subtopologies and the settings of the topics, so that equal topologies have the
// same representation.
func (t *Topology) Sort() {
	slices.SortStableFunc(t.Subtopologies, func(a, b Subtopology) int { return CompareIDs(a.ID, b.ID) })
	for topic := range t.InternalTopics() {
		slices.SortStableFunc(topic.Configs, func(a, b Config) int { return cmp.Compare(a.Name, b.Name) })
	}
}

// CompareIDs orders the ids of subtopologies. Kafka Streams uses numbers as ids. A shorter id comes first, so that "9" comes
// before "10".
func CompareIDs(a, b string) int {
	if len(a) != len(b) {
		return cmp.Compare(len(a), len(b))
	}
	return cmp.Compare(a, b)
}

// Find returns the index of a subtopology in a sorted topology.
func (t *Topology) Find(id string) (index int, found bool) {
	return slices.BinarySearchFunc(t.Subtopologies, id, func(s Subtopology, id string) int { return CompareIDs(s.ID, id) })
}

// Inputs iterates over the topics that the subtopology reads.
func (s *Subtopology) Inputs() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, name := range s.Sources {
			if !yield(name) {
				return
			}
		}
		for i := range s.RepartitionSources {
			if !yield(s.RepartitionSources[i].Name) {
				return
			}
		}
	}
}

// InternalTopics iterates over the repartition topics and changelogs. A topic may come more than once.
func (t *Topology) InternalTopics() iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		for i := range t.Subtopologies {
			s := &t.Subtopologies[i]
			for _, list := range [...][]Topic{s.RepartitionSources, s.Changelogs} {
				for k := range list {
					if !yield(&list[k]) {
						return
					}
				}
			}
		}
	}
}

// Topics returns the names of all topics of the topology, sorted.
func (t *Topology) Topics() []string {
	names := make([]string, 0, 2*len(t.Subtopologies))
	for i := range t.Subtopologies {
		names = append(names, t.Subtopologies[i].Sources...)
		names = append(names, t.Subtopologies[i].RepartitionSinks...)
	}
	for topic := range t.InternalTopics() {
		names = append(names, topic.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Readers returns the indexes of the subtopologies that read each topic.
func (t *Topology) Readers() map[string][]int {
	readers := map[string][]int{}
	for i := range t.Subtopologies {
		for name := range t.Subtopologies[i].Inputs() {
			readers[name] = append(readers[name], i)
		}
	}
	return readers
}
