package cluster

import (
	"iter"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Shards is the number of parts into which a Snapshot splits each map of topics. An update creates a new snapshot, which shares
// all unchanged parts with the old one. This keeps an update cheap even if there are many topics.
const Shards = 256

// Snapshot is the state of the cluster at one moment. It is immutable, so it can be read
// without locks and kept for any time. View.Snapshot returns the newest one.
type Snapshot struct {
	controllerID   int32
	brokers        []Broker // sorted by id
	links          Links
	silent         []int32 // see SilentBrokers
	topics         [Shards]map[string]*Topic
	topicsByID     [Shards]map[protocol.TopicID]*Topic
	topicCount     int
	partitionCount int
	leaderless     int                    // the number of partitions without a leader
	notPreferred   int                    // the number of partitions that their preferred replica does not lead
	counts         map[int32]brokerCounts // by broker id; only for brokers with replicas or leaderships
	replaced       chan struct{}          // closed when there is a newer snapshot
}

// brokerCounts counts the partitions of one broker.
type brokerCounts struct {
	replicas int
	movable  int // partitions that it leads, and that have another in-sync replica
}

// Replaced returns a channel that is closed when there is a newer snapshot.
func (s *Snapshot) Replaced() <-chan struct{} { return s.replaced }

// ControllerID returns the controller's broker id, or -1.
func (s *Snapshot) ControllerID() int32 { return s.controllerID }

// Brokers returns the live brokers, sorted by id. The slice is shared; do not modify it.
func (s *Snapshot) Brokers() []Broker { return s.brokers }

// Links returns the network links between brokers that are broken.
func (s *Snapshot) Links() Links { return s.links }

// SilentBrokers returns the brokers that do not respond to this broker's own probes. The slice is shared; do not modify it.
func (s *Snapshot) SilentBrokers() []int32 { return s.silent }

// Broker returns a live broker by id.
func (s *Snapshot) Broker(id int32) (Broker, bool) {
	i, found := slices.BinarySearchFunc(s.brokers, id, func(b Broker, id int32) int { return int(b.ID) - int(id) })
	if !found {
		return Broker{}, false
	}
	return s.brokers[i], true
}

// Topic returns a topic by name.
func (s *Snapshot) Topic(name string) (*Topic, bool) {
	t, ok := s.topics[NameShard(name)][name]
	return t, ok
}

// TopicByID returns a topic by id.
func (s *Snapshot) TopicByID(id protocol.TopicID) (*Topic, bool) {
	t, ok := s.topicsByID[idShard(id)][id]
	return t, ok
}

// Partition returns one partition's state.
func (s *Snapshot) Partition(tp protocol.TopicPartition) (*Partition, bool) {
	t, ok := s.Topic(tp.Topic)
	if !ok {
		return nil, false
	}
	return t.Partition(tp.Partition)
}

// IsOnline reports whether a replica's broker is registered, and its log directory works.
func (s *Snapshot) IsOnline(p *Partition, replica int32) bool {
	_, registered := s.Broker(replica)
	return registered && !slices.Contains(p.OfflineReplicas, replica)
}

// Topics returns all topics, in no particular order.
func (s *Snapshot) Topics() iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		for _, shard := range s.topics {
			for _, t := range shard {
				if !yield(t) {
					return
				}
			}
		}
	}
}

// HasReplica reports whether a broker is a replica of any partition.
func (s *Snapshot) HasReplica(id int32) bool { return s.counts[id].replicas > 0 }

// ReplicaCounts returns each broker that has replicas, live or not, with their number.
func (s *Snapshot) ReplicaCounts() iter.Seq2[int32, int] {
	return func(yield func(int32, int) bool) {
		for id, c := range s.counts {
			if c.replicas > 0 && !yield(id, c.replicas) {
				return
			}
		}
	}
}

// HasMovableLeadership reports whether a broker leads a partition that another in-sync replica could take.
func (s *Snapshot) HasMovableLeadership(id int32) bool { return s.counts[id].movable > 0 }

// TopicCount returns the number of topics.
func (s *Snapshot) TopicCount() int { return s.topicCount }

// PartitionCount returns the number of partitions of all topics.
func (s *Snapshot) PartitionCount() int { return s.partitionCount }

// LeaderlessCount returns the number of partitions without a leader.
func (s *Snapshot) LeaderlessCount() int { return s.leaderless }

// NotPreferredCount returns the number of partitions that their preferred replica does not lead.
func (s *Snapshot) NotPreferredCount() int { return s.notPreferred }

// Leaderless returns the partitions without a leader, with their topics. It costs nothing if there is none.
func (s *Snapshot) Leaderless() iter.Seq2[*Topic, *Partition] {
	return func(yield func(*Topic, *Partition) bool) {
		if s.leaderless == 0 {
			return
		}
		for t := range s.Topics() {
			for i := range t.Partitions {
				if t.Partitions[i].Leader < 0 && !yield(t, &t.Partitions[i]) {
					return
				}
			}
		}
	}
}

// NameShard returns the shard of a topic name. It uses the 32-bit FNV-1a hash, which distributes names with a common prefix well.
func NameShard(name string) int {
	const fnvOffset, fnvPrime = 2166136261, 16777619
	h := uint32(fnvOffset)
	for i := range len(name) {
		h = (h ^ uint32(name[i])) * fnvPrime
	}
	// Fold the four bytes of the hash into the lowest one, so that all of them affect the shard.
	return int((h ^ h>>8 ^ h>>16 ^ h>>24) % Shards)
}

// idShard returns the shard of a topic id. It uses the last byte, which is random in all
// versions of a UUID.
func idShard(id protocol.TopicID) int { return int(id[len(id)-1]) % Shards }
