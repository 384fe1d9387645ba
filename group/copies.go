package group

import (
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Copy is a group's offset in the source cluster, as the mirror last saw it. By comparing with the copied offset, the mirror
// finds out in which cluster the offset has changed since. If the source's offset differs from the copied offset, it has
// changed in the source. If only the offset in this cluster differs, a consumer has committed here.
type Copy struct {
	Offset      int64 // −1 if the source has none
	LeaderEpoch int32
	Metadata    string
	Queue       bool // it is the start offset of a share group
	State       CopyState
}

// CopyState says how a Copy relates to the group's local offset. The local offset does not expire until the copied offset is
// released.
type CopyState int8

// The numbers are stored in the log.
const (
	CopyCurrent  CopyState = iota // the local offset is up to date; only a change in the source replaces it
	CopyDue                       // the source's offset has yet to replace the local offset
	CopyInDrill                   // a drill may change the local offset or delete the group; the copied offset stays
	CopyReleased                  // the topic no longer follows the source, and the local offset can expire
)

func (s CopyState) String() string { return [...]string{"current", "due", "drill", "released"}[s] }

// CopiedSettings are the settings of a queue in the source of a mirror. They are immutable.
type CopiedSettings struct {
	Values map[string]string
	// Kept has the sorted names of the settings that the mirror has not overwritten in this cluster, because the queue is in
	// use here. A setting leaves the list when it changes in the source.
	Kept []string
}

// Equal reports whether both have the same contents. Either may be nil.
func (s *CopiedSettings) Equal(other *CopiedSettings) bool {
	if s == nil || other == nil {
		return s == other
	}
	return maps.Equal(s.Values, other.Values) && slices.Equal(s.Kept, other.Kept)
}

// What copied offsets take in memory, in bytes, without strings. TestMemorySize compares the numbers with the heap.
const (
	copyTopicBytes   = 800
	copyBytes        = 80
	copySettingBytes = 100
)

func (c Copy) memory() memorySize { return copyBytes + memorySize(len(c.Metadata)) }

func (s *CopiedSettings) memory() (n memorySize) {
	if s == nil {
		return 0
	}
	for name, value := range s.Values {
		n += copySettingBytes + memorySize(len(name)+len(value))
	}
	return n + copyTopicBytes // like a topic's copied offsets, the settings need a map of their own
}

// copies holds the copied offsets and settings of one group. The zero value is empty.
type copies struct {
	topics   map[string]map[int32]Copy
	settings map[string]*CopiedSettings // by mirror
	memory   memorySize
	writing  int32  // counts the writes of copied offsets to __consumer_offsets that are under way
	revision uint32 // grows whenever the result of copyLabels may change
}

// copiedLabel finds all groups that have copied offsets or settings. No topic can have this name.
const copiedLabel = "copied groups"

// copyLabels returns the labels of a group with copied offsets: copiedLabel and the topics of those offsets.
func (c *copies) copyLabels() []string {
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

// preventsExpiry reports whether a copied offset keeps the offset of a partition from expiring.
func (c *copies) preventsExpiry(tp protocol.TopicPartition) bool {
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
	c.memory += next.memory()
	if old, exists := c.get(tp); exists {
		c.memory -= old.memory()
	}
	c.topics[tp.Topic][tp.Partition] = next
}

func (c *copies) remove(tp protocol.TopicPartition) {
	old, exists := c.get(tp)
	if !exists {
		return
	}
	c.memory -= old.memory()
	delete(c.topics[tp.Topic], tp.Partition)
	if len(c.topics[tp.Topic]) == 0 {
		delete(c.topics, tp.Topic)
		c.memory -= copyTopicBytes + memorySize(len(tp.Topic))
		c.revision++
	}
}

// putSettings stores the settings of a mirror. nil removes them.
func (c *copies) putSettings(mirror string, next *CopiedSettings) {
	c.memory += next.memory() - c.settings[mirror].memory()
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

// all returns the copied offsets of all partitions. The caller owns the result.
func (c *copies) all() map[protocol.TopicPartition]Copy {
	all := map[protocol.TopicPartition]Copy{}
	for topic, partitions := range c.topics {
		for partition, found := range partitions {
			all[protocol.TopicPartition{Topic: topic, Partition: partition}] = found
		}
	}
	return all
}

// hidden reports whether the group has nothing but copied offsets and settings. For clients it does not exist.
func (g *group) hidden() bool {
	return g.membership == (noMembership{}) && g.offsets.empty() && !g.copies.empty()
}

// drop removes the copied offset of a partition if it has one, and adds the tombstone to t.
func (c *copies) drop(tp protocol.TopicPartition, t *tombstones) {
	if _, exists := c.get(tp); exists {
		c.remove(tp)
		t.copyKeys = append(t.copyKeys, appendCopyKey(nil, t.groupID, tp))
	}
}

// dropUnlessInDrill removes the copied offsets of a group that is being deleted. Those in a drill stay, because the end
// of the drill restores the local offsets from them. If any stay, the copied settings stay too.
func (c *copies) dropUnlessInDrill(t *tombstones) {
	for tp, found := range c.all() {
		if found.State != CopyInDrill {
			c.drop(tp, t)
		}
	}
	if len(c.topics) > 0 {
		return
	}
	for mirror := range c.settings {
		c.putSettings(mirror, nil)
		t.copyKeys = append(t.copyKeys, memberKey(keyCopiedSettings, t.groupID, mirror))
	}
}
