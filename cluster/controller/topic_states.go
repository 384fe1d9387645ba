package controller

import "github.com/gracchus-mq/gracchus/protocol"

// topicKey identifies a topic by name and id, because a deleted topic and a new one may
// have the same name.
type topicKey struct {
	name string
	id   protocol.TopicID
}

func (u *partitionUpdate) topic() topicKey { return topicKey{u.Topic, u.topicID} }

// topicStates holds the newest state of each partition for UpdateMetadata. It returns them
// topic by topic: a broker that knows only some partitions of a new topic would tell
// clients that the others do not exist.
type topicStates struct {
	queue topicQueue[topicKey, *partitionUpdate]
}

func (s *topicStates) len() int { return s.queue.len() }

// hasTopic reports whether states of a partition's topic are waiting.
func (s *topicStates) hasTopic(u *partitionUpdate) bool {
	_, waiting := s.queue.topics.get(u.topic())
	return waiting
}

func (s *topicStates) has(u *partitionUpdate) bool {
	topic, waiting := s.queue.topics.get(u.topic())
	if !waiting {
		return false
	}
	_, waiting = topic.get(u.Partition)
	return waiting
}

func (s *topicStates) put(u *partitionUpdate) { s.queue.set(u.topic(), u.Partition, u) }

func (s *topicStates) remove(u *partitionUpdate) { s.queue.delete(u.topic(), u.Partition) }

// putFront puts states back at the front, as if they had never been taken. States added in
// the meantime are newer and stay.
func (s *topicStates) putFront(states []*partitionUpdate) {
	var topics []entry[topicKey, *orderedMap[int32, *partitionUpdate]]
	for _, u := range states {
		if k := u.topic(); len(topics) == 0 || topics[len(topics)-1].key != k {
			topics = append(topics, entry[topicKey, *orderedMap[int32, *partitionUpdate]]{k, new(orderedMap[int32, *partitionUpdate])})
		}
		topics[len(topics)-1].value.put(u.Partition, u)
	}
	s.queue.topics.putFront(topics, func(older, newer *orderedMap[int32, *partitionUpdate]) *orderedMap[int32, *partitionUpdate] {
		for _, e := range newer.take(newer.len()) {
			older.put(e.key, e.value)
		}
		return older
	})
}

// delay says whether the state of a partition must wait.
type delay int

const (
	noDelay        delay = iota
	delayPartition       // only this partition waits
	delayTopic           // the whole topic waits
)

func neverDelay(*partitionUpdate) delay { return noDelay }

// take removes and returns states from the front. It returns whole topics, with at most n
// partitions in total, but at least one topic. It stops at the first topic with a delayed
// partition, and returns the partitions of that topic that need not wait.
func (s *topicStates) take(n int, delayOf func(*partitionUpdate) delay) []*partitionUpdate {
	var taken []*partitionUpdate
	for {
		key, topic, waiting := s.queue.topics.first()
		if !waiting || len(taken) > 0 && len(taken)+topic.len() > n {
			return taken
		}
		maxDelay := noDelay
		for _, state := range topic.items {
			if maxDelay = max(maxDelay, delayOf(state)); maxDelay == delayTopic {
				return taken
			}
		}
		for _, e := range topic.take(topic.len()) {
			if maxDelay == delayPartition && delayOf(e.value) == delayPartition {
				topic.put(e.key, e.value)
			} else {
				taken = append(taken, e.value)
			}
		}
		if topic.len() > 0 {
			return taken
		}
		s.queue.topics.remove(key)
	}
}
