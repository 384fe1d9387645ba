package group

import (
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Copy is the offset of a group in the source of a mirror, as the mirror has last seen it. The mirror compares it with the
// source's present one. So it can tell a reset there from a commit here.
type Copy struct {
	Offset      int64 // −1 if the source has none
	LeaderEpoch int32
	Metadata    string
	Queue       bool // it is the start offset of a share group
	State       CopyState
}

// CopyState says how a Copy relates to the offset here. That offset does not expire until the copy is released.
type CopyState int8

// The log has these numbers.
const (
	CopyCurrent  CopyState = iota // the group has got the copy, or has its own offset
	CopyDue                       // the source's offset must replace the one here
	CopyInDrill                   // a drill may change the offset, or delete the group; the copy stays
	CopyReleased                  // the topic has stopped following, and the retention has begun
)

func (s CopyState) String() string { return [...]string{"current", "due", "drill", "released"}[s] }

// CopiedSettings are the settings of a queue in the source of a mirror. They are immutable.
type CopiedSettings struct {
	Values map[string]string
	Kept   []string // the names of those that do not follow, because the queue has worked here since their last change; sorted
}

// Equal reports whether both have the same contents. Either may be nil.
func (s *CopiedSettings) Equal(other *CopiedSettings) bool {
	if s == nil || other == nil {
		return s == other
	}
	return maps.Equal(s.Values, other.Values) && slices.Equal(s.Kept, other.Kept)
}

// What copies take in memory, in bytes, without strings. TestMemorySize compares the numbers with the heap.
const (
	copyTopicBytes   = 800
	copyBytes        = 80
	copySettingBytes = 100
)

func (c Copy) size() memorySize { return copyBytes + memorySize(len(c.Metadata)) }

func (s *CopiedSettings) size() (n memorySize) {
	if s == nil {
		return 0
	}
	for name, value := range s.Values {
		n += copySettingBytes + memorySize(len(name)+len(value))
	}
	return n + copyTopicBytes
}

// copies is what mirrors remember of a group. The zero value is empty.
type copies struct {
	topics   map[string]map[int32]Copy
	settings map[string]*CopiedSettings // by mirror
	memory   memorySize
	writing  int32  // counts the writes that are under way
	revision uint32 // grows when labels may have another result
}

// copiedLabel is the label of the groups that have copies. No topic can have this name.
const copiedLabel = "copied groups"

func (c *copies) labels() []string {
	if len(c.topics)+len(c.settings) == 0 {
		return nil
	}
	return slices.AppendSeq([]string{copiedLabel}, maps.Keys(c.topics))
}

func (c *copies) empty() bool { return len(c.topics)+len(c.settings) == 0 && c.writing == 0 }

func (c *copies) get(tp protocol.TopicPartition) (Copy, bool) {
	found, exists := c.topics[tp.Topic][tp.Partition]
	return found, exists
}

// holds reports whether a copy keeps the offset of a partition from expiring.
func (c *copies) holds(tp protocol.TopicPartition) bool {
	found, exists := c.get(tp)
	return exists && found.State != CopyReleased
}

func (c *copies) put(tp protocol.TopicPartition, next Copy) {
	if c.topics == nil {
		c.topics = map[string]map[int32]Copy{}
	}
	if c.topics[tp.Topic] == nil {
		c.topics[tp.Topic] = map[int32]Copy{}
		c.memory += copyTopicBytes + memorySize(len(tp.Topic))
		c.revision++
	}
	c.memory += next.size()
	if old, exists := c.get(tp); exists {
		c.memory -= old.size()
	}
	c.topics[tp.Topic][tp.Partition] = next
}

func (c *copies) remove(tp protocol.TopicPartition) {
	old, exists := c.get(tp)
	if !exists {
		return
	}
	c.memory -= old.size()
	delete(c.topics[tp.Topic], tp.Partition)
	if len(c.topics[tp.Topic]) == 0 {
		delete(c.topics, tp.Topic)
		c.memory -= copyTopicBytes + memorySize(len(tp.Topic))
		c.revision++
	}
}

// putSettings stores the settings of a mirror. nil removes them.
func (c *copies) putSettings(mirror string, next *CopiedSettings) {
	c.memory += next.size() - c.settings[mirror].size()
	c.revision++
	if next == nil {
		delete(c.settings, mirror)
		return
	}
	if c.settings == nil {
		c.settings = map[string]*CopiedSettings{}
	}
	c.settings[mirror] = next
}

// all returns the copies of all partitions. The caller owns the result.
func (c *copies) all() map[protocol.TopicPartition]Copy {
	all := map[protocol.TopicPartition]Copy{}
	for topic, partitions := range c.topics {
		for partition, found := range partitions {
			all[protocol.TopicPartition{Topic: topic, Partition: partition}] = found
		}
	}
	return all
}

// hidden reports whether the group has nothing but copies. For clients it does not exist.
func (g *group) hidden() bool {
	return g.membership == (noMembership{}) && g.offsets.empty() && !g.copies.empty()
}

// dropCopy removes the copy of a partition if it has one, and adds the tombstone to t.
func (g *group) dropCopy(tp protocol.TopicPartition, t *tombstones) {
	if _, exists := g.copies.get(tp); exists {
		g.copies.remove(tp)
		t.copies = append(t.copies, appendCopyKey(nil, g.id, tp))
	}
}

// dropCopies removes the copies of a group that is deleted, except what the end of a drill needs.
func (g *group) dropCopies(t *tombstones) {
	for tp, found := range g.copies.all() {
		if found.State != CopyInDrill {
			g.dropCopy(tp, t)
		}
	}
	if len(g.copies.topics) > 0 {
		return
	}
	for mirror := range g.copies.settings {
		g.copies.putSettings(mirror, nil)
		t.copies = append(t.copies, memberKey(keyCopiedSettings, g.id, mirror))
	}
}
