package api

import (
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster"
)

// The MetadataCache divides all topics into blocks, and caches each block's encodings under its pointer. This file replaces the blocks
// when the cluster's metadata changes.
//
// A response is sent from the immutable snapshot and blocks with which it began, so a slow client keeps old metadata alive. To bound
// that memory, c.replacedBytes adds up the size of everything that has been replaced.

// register adds a response about all topics to c.sending. It sets w.snapshot to the newest snapshot, and gives the response a copy
// of w and that snapshot's blocks. Call unregister when the response has been sent.
func (c *MetadataCache) register(response *allTopics, w *metadataWriter) *topicsToSend {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.view.Snapshot()
	if s != c.snapshot {
		c.switchTo(s)
		c.abortLateResponses()
	}
	w.snapshot = c.snapshot
	toSend := &topicsToSend{writer: *w, blocks: c.blocks, replacedBytesAtStart: c.replacedBytes}
	response.toSend.Store(toSend)
	c.sending[response] = struct{}{}
	return toSend
}

func (c *MetadataCache) unregister(response *allTopics) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.sending, response)
}

// switchTo makes s the cache's snapshot. It replaces the blocks that s has changed, and drops their encodings.
func (c *MetadataCache) switchTo(s *cluster.Snapshot) {
	var changed [topicBlockCount][]string
	for _, name := range s.ChangedTopics(c.snapshot) {
		i := cluster.NameShard(name)
		changed[i] = append(changed[i], name)
	}
	sameBrokers := slices.EqualFunc(c.snapshot.Brokers(), s.Brokers(), isSameBroker)
	next := *c.blocks
	for i, old := range c.blocks {
		switch {
		case len(changed[i]) > 0:
			next[i] = c.replaceBlock(old, changed[i], s)
		case old != nil && !sameBrokers: // a new pointer for the same topics, so that they are encoded again
			next[i] = &topicBlock{old.topics}
		}
	}
	current := map[*topicBlock]bool{}
	for _, block := range next {
		current[block] = true
	}
	for format := range c.encoded {
		if !current[format.block] {
			c.drop(format)
		}
	}
	c.snapshot = s
	c.blocks = &next
}

func isSameBroker(a, b cluster.Broker) bool {
	return a.ID == b.ID && slices.Equal(a.Endpoints, b.Endpoints)
}

// The memory in bytes that a replaced partition and a replaced block take, as long as a response keeps them alive.
const (
	oldPartitionBytes = 128
	oldBlockBytes     = 64 << 10 // includes the maps of its snapshot
)

// replaceBlock returns a copy of old in which the changed topics are those of s. A block without topics is nil.
func (c *MetadataCache) replaceBlock(old *topicBlock, changed []string, s *cluster.Snapshot) *topicBlock {
	slices.Sort(changed)
	var topics []*cluster.Topic
	if old != nil {
		c.replacedBytes += oldBlockBytes
		topics = make([]*cluster.Topic, 0, len(old.topics))
		for _, t := range old.topics {
			if _, replaced := slices.BinarySearch(changed, t.Name); replaced {
				c.replacedBytes += oldPartitionBytes * int64(len(t.Partitions))
			} else {
				topics = append(topics, t)
			}
		}
	}
	for _, name := range changed {
		if t, exists := s.Topic(name); exists {
			topics = append(topics, t)
		}
	}
	if len(topics) == 0 {
		return nil
	}
	return &topicBlock{topics}
}

// abortLateResponses bounds the memory of old snapshots. A response is "late" if it might keep too much old metadata alive: more
// than the cache's limit plus the size of all current metadata. A late response loses its snapshot. It then cannot be sent to
// its end, which closes the slow client's connection.
func (c *MetadataCache) abortLateResponses() {
	allowed := c.limit + oldPartitionBytes*int64(c.snapshot.PartitionCount())
	maps.DeleteFunc(c.sending, func(response *allTopics, _ struct{}) bool {
		replacedSinceStart := c.replacedBytes - response.toSend.Load().replacedBytesAtStart
		late := replacedSinceStart > allowed
		if late {
			response.toSend.Store(nil)
		}
		return late
	})
}
