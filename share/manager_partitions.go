package share

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share/state"
)

// attach returns a share-partition for a session, and loads it if necessary. The session calls
// partition.detach when it is done.
func (m *Manager) attach(group string, id PartitionID) (*partition, error) {
	key := state.Key{Group: group, TopicID: id.Topic, Partition: id.Partition}
	for {
		l, err := m.leadership(id)
		if err != nil {
			return nil, err
		}
		p, created, err := m.loadedOrNew(key, l)
		switch {
		case err != nil:
			return nil, err
		case created:
			p.open()
			return p, nil
		case p.leadership != l:
			p.checkLeadership() // closes p if its leadership has ended; the next iteration then creates a new share-partition
			continue
		}
		attached := p.attach()
		if attached {
			return p, nil
		}
		// The share-partition has closed meanwhile. The next iteration creates a new one.
	}
}

// leadership returns the leadership of a partition, or the error for a client if this broker has none.
func (m *Manager) leadership(id PartitionID) (replica.Leadership, error) {
	p, tp, err := m.cfg.Replicas.ByTopicID(id.Topic, id.Partition)
	if errors.Is(err, kerr.InconsistentTopicID) {
		err = kerr.NotLeaderForPartition // the replica of a topic that was deleted
	}
	if err != nil {
		return replica.Leadership{}, err
	}
	l, leads := p.Leadership()
	// EndUnknown means that the leader of a tiered partition has lost its log. It serves nobody until it knows where the partition ends.
	if !leads || p.EndUnknown() {
		return l, fmt.Errorf("%v is not led by this broker: %w", tp, kerr.NotLeaderForPartition)
	}
	return l, nil
}

// loadedOrNew returns the open share-partition with a key, or else creates one.
func (m *Manager) loadedOrNew(key state.Key, l replica.Leadership) (p *partition, created bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p = m.partitions[key.Group][partitionOf(key)]
	if p != nil && p.closeErr() == nil {
		return p, false, nil
	}
	if m.ctx.Err() != nil {
		return nil, false, errStopped
	}
	if !m.memory.reserve(partitionBytes + int64(len(key.Group))) {
		return nil, false, apierror.New(kerr.KafkaStorageError,
			"The broker has no memory for another share-partition. Raise gracchus.share.memory.bytes, or use fewer share groups.")
	}
	p = newPartition(m, key, l)
	if m.partitions[key.Group] == nil {
		m.partitions[key.Group] = map[PartitionID]*partition{}
	}
	m.partitions[key.Group][partitionOf(key)] = p
	return p, true, nil
}

// forget removes a share-partition that is closed.
func (m *Manager) forget(p *partition) {
	m.batches.Drop(&p.source) // its entries in the cache
	m.mu.Lock()
	defer m.mu.Unlock()
	ofGroup := m.partitions[p.key.Group]
	if ofGroup[partitionOf(p.key)] == p { // a new share-partition may have taken its place already
		delete(ofGroup, partitionOf(p.key))
	}
	if len(ofGroup) == 0 {
		delete(m.partitions, p.key.Group)
	}
	m.memory.release(partitionBytes + int64(len(p.key.Group)))
}

// Reset forgets what this broker knows of a share-partition, because its stored state was replaced or
// deleted. It does not block.
func (m *Manager) Reset(key state.Key) {
	if p := m.loaded(key); p != nil {
		p.reload()
	}
}

func (m *Manager) loaded(key state.Key) *partition {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.partitions[key.Group][partitionOf(key)]
}

func (m *Manager) all() (all []*partition) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, ofGroup := range m.partitions {
		all = slices.AppendSeq(all, maps.Values(ofGroup))
	}
	return all
}

func (m *Manager) ofGroup(group string) []*partition {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.Collect(maps.Values(m.partitions[group]))
}

func partitionOf(key state.Key) PartitionID {
	return PartitionID{Topic: key.TopicID, Partition: key.Partition}
}
