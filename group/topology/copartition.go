package topology

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/lists"
)

// A copartition group is a set of topics that a Kafka Streams application joins with each other. They need the same partition count.
// The group names its topics by their indexes in the lists of its subtopology.

// copartition gives the topics of each copartition group the same count. The keys of derived are the topics that have "adopted" the
// count with which the application has run before.
func (l *Layout) copartition(t *Topology, derived map[string]int32) {
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		for _, group := range s.CopartitionGroups {
			l.copartitionGroup(s, group, derived)
			if l.Problem != nil {
				return
			}
		}
	}
}

// copartitionGroup gives the topics of one copartition group the same partition count. Source
// topics have a fixed count, and so do repartition topics that ask for one. All fixed counts must
// agree, and the other topics get that count. If no count is fixed, all topics get the largest
// count that one of them has adopted, or else the largest count among them.
func (l *Layout) copartitionGroup(s *Subtopology, group CopartitionGroup, derived map[string]int32) {
	fixed := map[string]int32{}
	var flexibleTopics []string       // the topics without a fixed count
	var largest, largestAdopted int32 // of flexibleTopics
	for _, i := range group.Sources {
		fixed[s.Sources[i]] = l.Partitions[s.Sources[i]]
	}
	sourceCounts := lists.Distinct(slices.Collect(maps.Values(fixed))) // has one element if the source topics agree
	for _, i := range group.RepartitionSources {
		topic := &s.RepartitionSources[i]
		// The check after the loop would find this conflict too, but this one gives a more precise message.
		if topic.Partitions > 0 && len(sourceCounts) == 1 && topic.Partitions != sourceCounts[0] {
			const text = "Number of partitions [%d] of repartition topic [%s] doesn't match number of partitions [%d] of the source topic."
			l.fail(IncorrectlyPartitionedTopics, text, topic.Partitions, topic.Name, sourceCounts[0])
			return
		}
		if topic.Partitions > 0 {
			fixed[topic.Name] = topic.Partitions
			continue
		}
		flexibleTopics = append(flexibleTopics, topic.Name)
		largest = max(largest, l.Partitions[topic.Name])
		if _, adopted := derived[topic.Name]; adopted {
			largestAdopted = max(largestAdopted, l.Partitions[topic.Name])
		}
	}
	fixedCounts := lists.Distinct(slices.Collect(maps.Values(fixed)))
	if len(fixedCounts) > 1 {
		l.fail(IncorrectlyPartitionedTopics, "Following topics do not have the same number of partitions: [{%s}]", listCounts(fixed))
		return
	}
	commonCount := cmp.Or(largestAdopted, largest)
	if len(fixedCounts) == 1 {
		commonCount = fixedCounts[0]
	}
	for _, name := range flexibleTopics {
		l.Partitions[name] = commonCount
	}
}

// listCounts lists topics with their counts. It shortens a long list.
func listCounts(counts map[string]int32) string {
	const limit = 20
	var items []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		if len(items) == limit {
			items = append(items, "...")
			break
		}
		items = append(items, fmt.Sprintf("%s=%d", name, counts[name]))
	}
	return strings.Join(items, ", ")
}
