package cluster

import (
	"maps"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file changes the maps and counters of m.next, the snapshot that a merger is building. At first m.next shares its maps with the
// previous snapshot, so each map is copied before its first change. The merger then "owns" it. To keep these copies small, the maps of
// topics are split into shards.

func (m *merger) put(t *Topic) {
	shard := m.topicShard(t.Name)
	if old, existed := shard[t.Name]; existed {
		m.next.partitionCount -= len(old.Partitions)
	} else {
		m.next.topicCount++
	}
	shard[t.Name] = t
	m.next.partitionCount += len(t.Partitions)
	if !t.ID.IsZero() {
		m.idShard(t.ID)[t.ID] = t
	}
}

func (m *merger) drop(t *Topic) {
	delete(m.topicShard(t.Name), t.Name)
	m.next.topicCount--
	m.next.partitionCount -= len(t.Partitions)
	if !t.ID.IsZero() {
		delete(m.idShard(t.ID), t.ID)
	}
}

func (m *merger) topicShard(name string) map[string]*Topic {
	return ownShard(&m.next.topics, &m.ownedTopics, NameShard(name))
}

func (m *merger) idShard(id protocol.TopicID) map[protocol.TopicID]*Topic {
	return ownShard(&m.next.topicsByID, &m.ownedIDs, idShard(id))
}

// ownShard returns shard i, which the caller may then change. The first call for a shard replaces it by a copy.
func ownShard[K comparable](all *[Shards]map[K]*Topic, owned *[Shards]bool, i int) map[K]*Topic {
	if !owned[i] {
		owned[i] = true
		all[i] = maps.Clone(all[i])
	}
	if all[i] == nil {
		all[i] = map[K]*Topic{}
	}
	return all[i]
}

// addToStatistics adds a partition's state to the statistics of the cluster and of its brokers, or subtracts it if n is −1.
func (m *merger) addToStatistics(p *Partition, n int) {
	if p.Leader < 0 {
		m.next.leaderless += n
	}
	if len(p.Replicas) > 0 && p.Leader != p.Replicas[0] {
		m.next.notPreferred += n
	}
	if !m.ownedCounts {
		m.ownedCounts = true
		shared := m.next.counts
		m.next.counts = make(map[int32]brokerCounts, len(shared))
		maps.Copy(m.next.counts, shared)
	}
	for _, id := range p.Replicas {
		m.addCounts(id, brokerCounts{replicas: n})
	}
	if p.Leader != NoLeader && len(p.ISR) > 1 {
		m.addCounts(p.Leader, brokerCounts{movable: n}) // the leadership could move to another in-sync replica
	}
}

func (m *merger) addCounts(id int32, change brokerCounts) {
	c := m.next.counts[id]
	c.replicas += change.replicas
	c.movable += change.movable
	if c == (brokerCounts{}) {
		delete(m.next.counts, id)
		return
	}
	m.next.counts[id] = c
}

func (m *merger) subtractFromStatistics(t *Topic) {
	for i := range t.Partitions {
		m.addToStatistics(&t.Partitions[i], -1)
	}
}
