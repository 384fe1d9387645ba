package admin

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// groupsPerDescription limits the groups whose members are in memory together.
const groupsPerDescription = 1000

// CountReaders returns how many members of the listed consumer groups have partitions of each topic, by topic and
// group. A streams group with members has an entry for each of its input topics, even if the number is 0. The error says why some
// groups are missing.
func CountReaders(ctx context.Context, client *kgo.Client, listed []Group) (byTopic map[string]map[string]int, err error) {
	counts := readerCounts{}
	active := slices.DeleteFunc(slices.Clone(listed), func(g Group) bool { return g.IsQueue() || g.State == "Empty" })
	for part := range progress.Chunks(ctx, "reading the members of groups", Names(active), groupsPerDescription) {
		for name, g := range DescribeGroups(ctx, client, part...) {
			counts.addGroup(name, g)
			if err == nil {
				err = g.whyReadersAreUnknown()
			}
		}
	}
	return counts, err
}

func (g Group) whyReadersAreUnknown() error {
	if g.Err != nil && !g.Missing() { // a group that was deleted meanwhile is no error
		return g.Err
	}
	if g.isRunningStreams() {
		return g.Streams.Err
	}
	return nil
}

func (g Group) isRunningStreams() bool { return g.Streams != nil && len(g.Members) > 0 }

// readerCounts has numbers of members, by topic and group.
type readerCounts map[string]map[string]int

func (c readerCounts) addGroup(name string, g Group) {
	if g.isRunningStreams() {
		for topic := range g.Streams.Topology.Readers() {
			c.ensureEntry(topic, name)
		}
	}
	for _, m := range g.Members {
		for topic, partitions := range m.Assigned {
			c.ensureEntry(topic, name)
			if len(partitions) > 0 {
				c[topic][name]++
			}
		}
	}
}

func (c readerCounts) ensureEntry(topic, group string) {
	if c[topic] == nil {
		c[topic] = map[string]int{}
	}
	if _, exists := c[topic][group]; !exists {
		c[topic][group] = 0
	}
}
