package lag

import (
	"iter"
	"slices"
	"strconv"

	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/sys/yield"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// committed is a copy of the committed offsets of all groups, sorted by group and partition. Its list of offsets has no
// pointers, so the garbage collector need not scan it. The zero value is empty.
type committed struct {
	groups     []committedGroup
	offsets    []committedOffset
	partitions []committedPartition                    // each partition once
	indexes    map[protocol.TopicPartition]int         // the index of each partition in partitions
	gaps       map[protocol.TopicPartition]record.Gaps // set by the caller, for the partitions of the method lagging
}

type committedGroup struct {
	id    string
	count int // the number of the group's entries in committed.offsets; they follow those of the previous group
}

type committedOffset struct {
	partition int // an index of partitions
	offset    int64
}

// committedPartition is a partition in which a group has an offset.
type committedPartition struct {
	protocol.TopicPartition
	label   string // the partition's number as a text, for metrics
	readers int64  // how many groups have an offset in it
	oldest  int64  // the lowest committed offset
}

// read replaces the contents of c. The iterator all yields each offset with the id of its group, one group after the other.
func (c *committed) read(all iter.Seq2[string, group.CommittedOffset]) {
	// Reuse the memory, unless most of it was unused. The condition is also true for the zero value, which needs its map.
	if len(c.offsets) <= cap(c.offsets)/4 {
		*c = committed{indexes: map[protocol.TopicPartition]int{}}
	}
	c.groups = c.groups[:0]
	c.offsets = c.offsets[:0]
	c.partitions = c.partitions[:0]
	clear(c.indexes)
	var work yield.Work
	for id, o := range all {
		if len(c.groups) == 0 || c.groups[len(c.groups)-1].id != id {
			c.groups = append(c.groups, committedGroup{id: id})
			work.Yield() // this loop can be long, so let requests have the processor now and then
		}
		c.groups[len(c.groups)-1].count++
		c.add(o.TopicPartition, o.Offset)
	}
}

func (c *committed) add(tp protocol.TopicPartition, offset int64) {
	i, known := c.indexes[tp]
	if !known {
		i = len(c.partitions)
		c.indexes[tp] = i
		c.partitions = append(c.partitions, committedPartition{TopicPartition: tp, label: strconv.Itoa(int(tp.Partition)), oldest: offset})
	}
	p := &c.partitions[i]
	p.readers++
	p.oldest = min(p.oldest, offset)
	if len(c.offsets) == cap(c.offsets) {
		c.offsets = slices.Grow(c.offsets, len(c.offsets)) // append would grow a long list by only a quarter, and copy it often
	}
	c.offsets = append(c.offsets, committedOffset{i, offset})
}

func (c *committed) topicPartitions() []protocol.TopicPartition {
	all := make([]protocol.TopicPartition, len(c.partitions))
	for i := range c.partitions {
		all[i] = c.partitions[i].TopicPartition
	}
	return all
}

// lagging returns the partitions in which a lag may include a gap. ends is as in the method lags.
func (c *committed) lagging(ends []int64) (partitions []protocol.TopicPartition) {
	for i, p := range c.partitions {
		if mayHaveGap(p.oldest, ends[i]) {
			partitions = append(partitions, p.TopicPartition)
		}
	}
	return partitions
}

// lags iterates over the lag of each offset, with the index of its partition. ends has the high watermark of each partition
// at that index, or Unknown.
func (c *committed) lags(ends []int64) iter.Seq2[int, Lag] {
	return func(yield func(int, Lag) bool) {
		rest := c.offsets
		for _, g := range c.groups {
			for _, o := range rest[:g.count] {
				l := Lag{
					Group:          g.id,
					TopicPartition: c.partitions[o.partition].TopicPartition,
					Committed:      o.offset,
					End:            Unknown,
					Lag:            Unknown,
				}
				if ends[o.partition] != Unknown {
					l.setEnd(ends[o.partition], c.gaps[l.TopicPartition])
				}
				if !yield(o.partition, l) {
					return
				}
			}
			rest = rest[g.count:]
		}
	}
}
