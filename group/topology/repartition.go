package topology

import (
	"bytes"

	"github.com/gracchus-mq/gracchus/internal/lists"
)

// countRepartitionTopics sets the partition count of each repartition topic. A topic keeps the
// count that the topology gives it. Otherwise it gets the largest count among the inputs of the
// subtopologies that write it.
//
// The counts thus spread downstream from the source topics. A topology can have cycles, as with a foreign-key join, so waiting for
// the counts of all inputs would never end. Only the inputs whose counts are already known are considered. 0 means not known.
func (l *Layout) countRepartitionTopics(t *Topology) error {
	counter := newRepartitionCounter(t, l)
	for i := counter.due.takeFrom(0); i >= 0; i = counter.due.takeFrom(i) {
		for _, name := range t.Subtopologies[i].RepartitionSinks {
			if l.Partitions[name] <= 0 {
				l.Partitions[name] = counter.largestInputOfWriters(name)
				counter.tellReaders(name, l.Partitions[name])
			}
		}
	}
	return l.checkCounted(t, counter.writers)
}

// repartitionCounter tracks which counts each subtopology knows. It refers to subtopologies by their indexes.
type repartitionCounter struct {
	readers, writers  map[string][]int // the subtopologies that read and write each topic
	largestKnownInput []int32          // for each subtopology
	due               dueSet           // the subtopologies that know the count of an input, and have yet to pass it on
}

// newRepartitionCounter also enters into l the counts that the topology itself gives.
func newRepartitionCounter(t *Topology, l *Layout) repartitionCounter {
	c := repartitionCounter{
		readers:           t.Readers(),
		writers:           map[string][]int{},
		largestKnownInput: make([]int32, len(t.Subtopologies)),
		due:               make(dueSet, len(t.Subtopologies)),
	}
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		for _, name := range s.RepartitionSinks {
			c.writers[name] = append(c.writers[name], i)
		}
		for _, topic := range s.RepartitionSources {
			l.Partitions[topic.Name] = topic.Partitions
		}
		c.largestKnownInput[i] = l.largestInput(s)
		if c.largestKnownInput[i] > 0 {
			c.due.add(i)
		}
	}
	return c
}

func (c *repartitionCounter) largestInputOfWriters(topic string) (partitions int32) {
	for _, writer := range c.writers[topic] {
		partitions = max(partitions, c.largestKnownInput[writer])
	}
	return partitions
}

// tellReaders passes the new count of a topic to the subtopologies that read it.
func (c *repartitionCounter) tellReaders(topic string, partitions int32) {
	for _, reader := range c.readers[topic] {
		if c.largestKnownInput[reader] == 0 { // this is the reader's first known input
			c.due.add(reader)
		}
		c.largestKnownInput[reader] = max(c.largestKnownInput[reader], partitions)
	}
}

// dueSet is a set of subtopologies by index. takeFrom yields them in cyclic order, like repeated passes over all subtopologies. The
// order affects which inputs are known when a count is set. Kafka makes such passes too, but not always in the order of the ids. The
// set has one byte for each subtopology, so that the fast bytes.IndexByte can search it.
type dueSet []byte

func (s dueSet) add(i int) { s[i] = 1 }

// takeFrom removes and returns the first subtopology at or after the index from. It wraps around at
// the end, and returns −1 if the set is empty.
func (s dueSet) takeFrom(from int) int {
	for _, start := range [...]int{from, 0} {
		if i := bytes.IndexByte(s[start:], 1); i >= 0 {
			s[start+i] = 0
			return start + i
		}
	}
	return -1
}

// checkCounted returns an error that names the repartition topics without a count.
func (l *Layout) checkCounted(t *Topology, writers map[string][]int) error {
	var unwritten, cyclic []string
	for i := range t.Subtopologies {
		for _, topic := range t.Subtopologies[i].RepartitionSources {
			switch {
			case l.Partitions[topic.Name] > 0:
			case len(writers[topic.Name]) == 0:
				unwritten = append(unwritten, topic.Name)
			default:
				cyclic = append(cyclic, topic.Name)
			}
		}
	}
	if len(unwritten) > 0 {
		return invalid("No subtopology writes the repartition topics %s, so their number of partitions is unknown.",
			Summarize(lists.Distinct(unwritten)))
	}
	if len(cyclic) > 0 {
		return invalid("The repartition topics %s depend on a cycle without a source topic, so their number of partitions is unknown.",
			Summarize(lists.Distinct(cyclic)))
	}
	return nil
}
