package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// View holds the current Snapshot.
//
// Readers never wait: they load a pointer. Writers (UpdateMetadata requests) take turns
// with a mutex, which is held only while copying. An update copies the snapshot with its
// shard pointers, and the shards of the topics that it changes.
type View struct {
	mu      sync.Mutex // serializes Apply
	current atomic.Pointer[Snapshot]
}

// NewView returns an empty view: without brokers, topics and controller.
func NewView() *View {
	v := &View{}
	v.current.Store(&Snapshot{controllerID: -1, replaced: make(chan struct{})})
	return v
}

// Snapshot returns the newest snapshot.
func (v *View) Snapshot() *Snapshot { return v.current.Load() }

// Wait waits for a snapshot for which done returns true, and returns it. If ctx ends first,
// it returns the newest snapshot and ctx's error. It calls done on the caller's goroutine.
func (v *View) Wait(ctx context.Context, done func(*Snapshot) bool) (*Snapshot, error) {
	for {
		s := v.Snapshot()
		if done(s) {
			return s, nil
		}
		if err := async.Wait(ctx, s.replaced); err != nil {
			return v.Snapshot(), err
		}
	}
}

// Sleep is the pause before a request to a leader is repeated. It ends early when the view has a newer snapshot,
// which may name another leader. It returns ctx's error.
func (s *Snapshot) Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-s.replaced:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// Apply merges an update and returns the partitions that it removed. The caller has checked
// the controller epoch.
func (v *View) Apply(u Update) (removed []protocol.TopicPartition) {
	v.replace(func(m *merger) {
		m.next.controllerID, m.next.controllerEpoch = u.ControllerID, u.ControllerEpoch
		m.next.brokers = sortedBrokers(u.Brokers)
		for _, t := range u.Topics {
			m.merge(t)
		}
		removed = m.removed
	})
	return removed
}

// Remove removes topics whose deletion this broker has missed. A newer topic of the same name stays.
func (v *View) Remove(topics []*Topic) {
	v.replace(func(m *merger) {
		for _, t := range topics {
			if now, known := m.next.Topic(t.Name); known && now.ID == t.ID {
				m.drop(now)
			}
		}
	})
}

// Refresh merges newer states of partitions that the controller could not send. It adds no topic.
func (v *View) Refresh(topics []TopicUpdate) {
	v.replace(func(m *merger) {
		for _, t := range topics {
			if now, known := m.next.Topic(t.Name); known && now.ID == t.ID {
				m.merge(t)
			}
		}
	})
}

// SetLinks replaces the broken links, and the brokers that do not respond to this broker's probes.
func (v *View) SetLinks(links Links, silent []int32) {
	s := v.Snapshot()
	if s.links.Equal(links) && slices.Equal(s.silent, silent) {
		return
	}
	v.replace(func(m *merger) { m.next.links, m.next.silent = links, silent })
}

// replace publishes a changed copy of the current snapshot.
func (v *View) replace(change func(*merger)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	old := v.current.Load()
	next := *old
	next.replaced = make(chan struct{})
	change(&merger{next: &next})
	v.current.Store(&next)
	close(old.replaced)
}

// sortedBrokers sorts brokers by id. Of two entries with the same id it keeps the later
// one.
func sortedBrokers(in []Broker) []Broker {
	slices.SortStableFunc(in, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
	out := in[:0]
	for i, b := range in {
		if i+1 < len(in) && in[i+1].ID == b.ID {
			continue
		}
		out = append(out, b)
	}
	return out
}

// merger builds a snapshot from the previous one. It copies each shard before the first
// change.
type merger struct {
	next        *Snapshot
	ownedTopics [shards]bool
	ownedIDs    [shards]bool
	removed     []protocol.TopicPartition
}

func (m *merger) merge(u TopicUpdate) {
	old, existed := m.next.Topic(u.Name)
	id := u.ID
	var known []Partition
	switch {
	case !existed:
	case id.IsZero() || id == old.ID:
		id = old.ID
		known = old.Partitions
	case old.ID.IsZero():
		known = old.Partitions
	case onlyDeletions(u.Partitions):
		return // an old deletion; the topic has been created again since
	default:
		// A different id means a different topic. Keep nothing of the old one.
		for _, p := range old.Partitions {
			m.removed = append(m.removed, protocol.TopicPartition{Topic: u.Name, Partition: p.ID})
		}
	}
	before := len(known)
	ordered := existed && !u.ID.IsZero() && u.ID == old.ID
	partitions := m.mergePartitions(u.Name, known, u.Partitions, ordered)
	if existed && (old.ID != id || len(partitions) == 0) {
		m.drop(old)
		before = 0
	}
	if len(partitions) == 0 {
		return
	}
	m.put(&Topic{Name: u.Name, ID: id, Partitions: partitions}, before)
}

func onlyDeletions(partitions []Partition) bool {
	return !slices.ContainsFunc(partitions, func(p Partition) bool { return p.Leader != LeaderDuringDelete })
}

// mergePartitions merges two lists into a new one, sorted by partition. changes may be in
// any order (Kafka's controller uses hash order). Of two entries for the same partition the
// later one wins.
//
// If ordered is set, a state with a lower partition epoch does not replace a newer one. An
// older state can arrive later: the controller may have sent it on a connection that broke,
// and a newer one on the next connection.
func (m *merger) mergePartitions(topic string, old, changes []Partition, ordered bool) []Partition {
	slices.SortStableFunc(changes, func(a, b Partition) int { return cmp.Compare(a.ID, b.ID) })
	out := make([]Partition, 0, len(old)+countNew(old, changes))
	for i, p := range changes {
		if i+1 < len(changes) && changes[i+1].ID == p.ID {
			continue
		}
		n, known := searchPartition(old, p.ID)
		out = append(out, old[:n]...)
		old = old[n:]
		if known {
			if ordered && p.Leader != LeaderDuringDelete && p.PartitionEpoch < old[0].PartitionEpoch {
				p = old[0]
			}
			old = old[1:]
		}
		switch {
		case p.Leader != LeaderDuringDelete:
			out = append(out, p)
		case known:
			m.removed = append(m.removed, protocol.TopicPartition{Topic: topic, Partition: p.ID})
		}
	}
	return append(out, old...)
}

// countNew returns the number of changes about partitions that are not in old. A fail-over changes all partitions of a topic,
// and adds none.
func countNew(old, changes []Partition) (n int) {
	for i := range changes {
		if _, known := searchPartition(old, changes[i].ID); !known {
			n++
		}
	}
	return n
}

// put stores a topic. before is the number of partitions of the topic that it replaces in
// the snapshot, or 0.
func (m *merger) put(t *Topic, before int) {
	shard := m.topicShard(t.Name)
	if _, replaced := shard[t.Name]; !replaced {
		m.next.topicCount++
	}
	shard[t.Name] = t
	m.next.partitionCount += len(t.Partitions) - before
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
	return ownShard(&m.next.topics, &m.ownedTopics, nameShard(name))
}

func (m *merger) idShard(id protocol.TopicID) map[protocol.TopicID]*Topic {
	return ownShard(&m.next.topicsByID, &m.ownedIDs, idShard(id))
}

// ownShard returns shard i for a change. The first call replaces the shard by a copy.
func ownShard[K comparable](all *[shards]map[K]*Topic, owned *[shards]bool, i int) map[K]*Topic {
	if !owned[i] {
		owned[i] = true
		all[i] = maps.Clone(all[i])
	}
	if all[i] == nil {
		all[i] = map[K]*Topic{}
	}
	return all[i]
}
