package topology

import "slices"

// The counts that countRepartitionTopics derives from the source topics are only for topics that are new. An application that has run
// before has its state spread by the counts of that time, which can differ from the derived ones. Its source topics may have grown. Or
// Kafka has created its topics: Kafka's counts depend on the order in which it visits the subtopologies, and that is the order of a
// hash table.
//
// Any count gives right results, if joined topics have the same one, and each changelog has one partition for each task.

// adoptExistingCounts replaces the derived counts of repartition topics by those with which the application has run. A topic with
// its own count in the topology keeps that. The result has the derived count of each topic that has adopted one.
func (l *Layout) adoptExistingCounts(t *Topology, partitionsOf PartitionsOf) (derived map[string]int32) {
	derived = map[string]int32{}
	sourceCounts := l.sourceCountsOfWriters(t)
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		ofState := s.countOfState(partitionsOf)
		for _, topic := range s.RepartitionSources {
			if _, done := derived[topic.Name]; done || topic.Partitions > 0 {
				continue
			}
			count, exists := partitionsOf(topic.Name)
			// A missing topic is created so that it fits the state of its reader. The exception is a state that is smaller
			// than the source. The user has then deleted the topic to get a larger one.
			fitsState := ofState > 0 && ofState >= sourceCounts[topic.Name]
			if !exists && !fitsState {
				continue
			}
			if !exists {
				count = ofState
			}
			derived[topic.Name] = l.Partitions[topic.Name]
			l.Partitions[topic.Name] = count
		}
	}
	return derived
}

// countOfState returns the count that all inputs of a subtopology had when its changelogs were created. It returns 0 if no changelog
// exists, or if the inputs can differ from each other.
func (s *Subtopology) countOfState(partitionsOf PartitionsOf) int32 {
	inputs := len(s.Sources) + len(s.RepartitionSources)
	hasAllInputs := func(g CopartitionGroup) bool { return len(g.Sources)+len(g.RepartitionSources) == inputs }
	if inputs > 1 && !slices.ContainsFunc(s.CopartitionGroups, hasAllInputs) {
		return 0
	}
	for _, topic := range s.Changelogs {
		if count, exists := partitionsOf(topic.Name); exists {
			return count
		}
	}
	return 0
}

// sourceCountsOfWriters returns the least count that each repartition topic would get if it were new and not joined, in any order of
// the subtopologies. That is the count of the largest source topic of its writer. Of several writers, the smallest counts.
func (l *Layout) sourceCountsOfWriters(t *Topology) map[string]int32 {
	counts := map[string]int32{}
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		var largest int32
		for _, name := range s.Sources {
			largest = max(largest, l.Partitions[name])
		}
		for _, name := range s.RepartitionSinks {
			if other, seen := counts[name]; !seen || largest < other {
				counts[name] = largest
			}
		}
	}
	return counts
}

// checkKeptCounts checks the repartition topics that exist, are not joined, and have another count than the derived one. If such a
// topic is smaller than a source topic of its writer, that source has grown. Kafka would stop the application. Here it goes on,
// unless the growth can have moved keys away from their state:
//
//   - The writer has a state. A wrong count of its changelog would normally show the growth, but not if the changelog is the source
//     topic itself.
//   - The inputs of a subtopology no longer have one count. They can share a state without a join, for example after merge().
//
// derived is the result of adoptExistingCounts.
func (l *Layout) checkKeptCounts(t *Topology, derived map[string]int32, partitionsOf PartitionsOf) {
	sourceCounts := l.sourceCountsOfWriters(t)
	joined := t.joinedRepartitionTopics()
	inputsDiffer := slices.ContainsFunc(t.Subtopologies, l.repartitionedInputsDiffer)
	for i := range t.Subtopologies {
		writer := &t.Subtopologies[i]
		for _, name := range writer.RepartitionSinks {
			expected, adopted := derived[name]
			found, exists := partitionsOf(name)
			if !adopted || !exists || joined[name] || found == expected {
				continue
			}
			sourceHasGrown := found < sourceCounts[name]
			if sourceHasGrown && (len(writer.Changelogs) > 0 || inputsDiffer) {
				l.Problem = differentCount(name, expected, found)
				return
			}
			if l.KeptCount == nil {
				l.KeptCount = differentCount(name, expected, found)
			}
		}
	}
}

// repartitionedInputsDiffer reports whether a subtopology reads a repartition topic, and has inputs with different counts.
func (l *Layout) repartitionedInputsDiffer(s Subtopology) bool {
	if len(s.RepartitionSources) == 0 {
		return false
	}
	for name := range s.Inputs() {
		if l.Partitions[name] != l.Partitions[s.RepartitionSources[0].Name] {
			return true
		}
	}
	return false
}

// joinedRepartitionTopics returns the repartition topics that are in a copartition group.
func (t *Topology) joinedRepartitionTopics() map[string]bool {
	joined := map[string]bool{}
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		for _, group := range s.CopartitionGroups {
			for _, k := range group.RepartitionSources {
				joined[s.RepartitionSources[k].Name] = true
			}
		}
	}
	return joined
}
