package admin

import (
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// Uncommitted counts the partitions of a topic that have records, and for which a group has committed no offset.
type Uncommitted struct {
	Partitions int
	Records    int64
}

// addPartition counts a partition, unless it is empty.
func (u *Uncommitted) addPartition(b logBounds) {
	if records := b.end - b.start; records > 0 {
		u.Partitions++
		u.Records += records
	}
}

// removePartition undoes addPartition.
func (u *Uncommitted) removePartition(b logBounds) {
	if records := b.end - b.start; records > 0 {
		u.Partitions--
		u.Records -= records
	}
}

// setUncommitted fills in g.Uncommitted for the topics of the group. It starts from logs.totalsByTopic, which counts all partitions of
// a topic, and subtracts those for which the group has an offset. The time thus depends only on the group's own partitions,
// which matters for many groups with one offset each in a large topic.
func (g *GroupLag) setUncommitted(logs *lagLogs) {
	if g.Err != nil { // the offsets are unknown, not absent
		return
	}
	rest := map[string]Uncommitted{}
	for _, p := range g.Partitions {
		u, seen := rest[p.Topic]
		if !seen {
			u = logs.totalsByTopic[p.Topic]
		}
		if p.Committed >= 0 { // the group has an offset
			u.removePartition(logs.bounds[topicPartition{p.Topic, p.Partition}])
		}
		rest[p.Topic] = u
	}
	for _, tp := range g.unknownOffsets { // the group may have an offset
		if u, seen := rest[tp.topic]; seen {
			u.removePartition(logs.bounds[tp])
			rest[tp.topic] = u
		}
	}
	maps.DeleteFunc(rest, func(_ string, u Uncommitted) bool { return u.Partitions == 0 })
	g.Uncommitted = rest
}

// UncommittedText says what the lag leaves out. It is "" if the group has an offset for each partition with records.
func (g GroupLag) UncommittedText() string {
	if len(g.Uncommitted) == 0 {
		return ""
	}
	var sum Uncommitted
	for _, u := range g.Uncommitted {
		sum.Partitions += u.Partitions
		sum.Records += u.Records
	}
	topics := slices.Sorted(maps.Keys(g.Uncommitted))
	where := "topic " + topics[0]
	if len(topics) > 1 {
		where += " and " + text.Count(len(topics)-1, "other topic")
	}
	return fmt.Sprintf("The lag leaves out %s in %s of %s, where the group has committed no offset.",
		text.Count(int(sum.Records), "record"), text.Count(sum.Partitions, "partition"), where)
}
