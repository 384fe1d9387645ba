package fetch

import (
	"sync"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// partitionSet has the partitions of a fetch session, or of a fetch without one. It watches them, and queues those that change, so
// that a fetch reads only them (set_queue.go).
//
// The fetching goroutine owns the fields above mu. A session allows one fetch at a time. Goroutines
// that change partitions share the fields below mu. No other lock is taken while mu is held.
type partitionSet struct {
	byID    bool            // requests name topics by id, not by name
	subject acl.Subject     // the client of the last request
	awaited replica.Changes // the kinds of changes that wake a fetch

	// The partitions. The fields after entries hold indexes into it.
	entries []entry
	indexOf map[partitionID]uint32
	unused  []uint32 // those of removed partitions, for reuse
	order   []uint32 // in the order in which a full request names them; empty means 0, 1, 2, …
	// wrongPositions has the partitions whose follower offset the next fetch must report to the leader again. The leader has noted
	// another one, for example from an abandoned fetch that arrived late (set_update.go).
	wrongPositions map[uint32]struct{}

	// The topics. Each gets a serial number when it is added.
	topics     map[Key]*topic // by topicKey
	lastSerial uint32
	recorded   recordedTopics // for the broker's report of which client reads which topics (readers.go)

	// The downloads from tiered storage.
	downloadCount int              // how many entries need one
	lastDownload  *replica.Pending // nil if none does; it stands for all, because all have the same time limit

	// The memory (set_cost.go).
	topicsCost int64           // the sum of the costs of topics
	budget     *budget.Counter // the memory budget that counts the set
	charged    int64           // the bytes that budget counts for the set

	mu          sync.Mutex
	queueStates []queueState // for each entry
	watched     []partition  // for each entry, nil if the partition is not watched
	queue       []uint32     // indexes of the partitions to read, in this order
	changed     bool         // an awaited change has come since the queue was taken
	delayed     *Delayed     // the fetch that waits for a change; nil if there is none, or while a goroutine continues it
	interrupted bool         // no fetch may wait any more
}

// entry is one partition of a set. It keeps its index in set.entries until it is removed.
type entry struct {
	topic  *topic // nil while the entry is unused
	number int32
	// isNewlyRequested means that a request has named the partition since its last successful read. If the reader is a follower, a
	// read reports the offsets in data to the leader only while this flag is set.
	isNewlyRequested    bool
	awaitsHighWatermark bool          // the reader is a follower that also waits for changes of the high watermark
	needsDownload       bool          // the last read has found that the records must first be downloaded from tiered storage
	data                PartitionData // what the client has asked for, such as the fetch offset
	partition           partition     // the replica to read, from the last lookup; nil if that failed

	// The offsets in the last response, or −1 before the first response and after an error. The next response of the
	// session leaves out the partition if nothing has changed.
	highWatermark, logStart int64
}

func (e *entry) used() bool { return e.topic != nil }

func (e *entry) key() Key {
	return Key{Topic: e.topic.name, ID: e.topic.id, Partition: e.number}
}

// topic is a topic of a set. Its partitions share it.
type topic struct {
	name       string
	id         protocol.TopicID
	partitions int    // how many of its partitions the set has
	cost       int64  // the bytes of memory that it takes
	serial     uint32 // identifies it within the set
	denied     bool   // the client may not read it
}

// partitionID identifies a partition within its set.
type partitionID struct {
	topic  uint32 // its serial
	number int32
}

func newSet(byID bool, size int) *partitionSet {
	return &partitionSet{
		byID:        byID,
		entries:     make([]entry, 0, size),
		topics:      map[Key]*topic{},
		indexOf:     make(map[partitionID]uint32, size),
		queueStates: make([]queueState, 0, size),
		watched:     make([]partition, 0, size),
		queue:       make([]uint32, 0, size),
	}
}

func (s *partitionSet) size() int { return len(s.indexOf) }

// topicKey is the part of a key that identifies the topic in this set.
func (s *partitionSet) topicKey(k Key) Key {
	if s.byID {
		return Key{ID: k.ID}
	}
	return Key{Topic: k.Topic}
}

// findOrAdd returns the index of a partition. It adds a partition that the set lacks.
func (s *partitionSet) findOrAdd(k Key) uint32 {
	t := s.topics[s.topicKey(k)]
	if t == nil {
		s.lastSerial++
		t = &topic{name: k.Topic, id: k.ID, cost: topicCost(k.Topic), serial: s.lastSerial, denied: !s.mayRead(k.Topic)}
		s.topics[s.topicKey(k)] = t
		s.topicsCost += t.cost
	}
	id := partitionID{t.serial, k.Partition}
	index, known := s.indexOf[id]
	if !known {
		index = s.newIndex()
		s.indexOf[id] = index
		t.partitions++
		s.entries[index] = entry{topic: t, number: k.Partition, highWatermark: -1, logStart: -1}
	}
	return index
}

// newIndex returns an unused index.
func (s *partitionSet) newIndex() uint32 {
	if n := len(s.unused); n > 0 {
		index := s.unused[n-1]
		s.unused = s.unused[:n-1]
		return index
	}
	s.entries = append(s.entries, entry{})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queueStates = append(s.queueStates, notQueued)
	s.watched = append(s.watched, nil)
	return uint32(len(s.entries) - 1)
}

func (s *partitionSet) remove(k Key) {
	t := s.topics[s.topicKey(k)]
	if t == nil {
		return
	}
	id := partitionID{t.serial, k.Partition}
	index, known := s.indexOf[id]
	if !known {
		return
	}
	delete(s.indexOf, id)
	t.partitions--
	if t.partitions == 0 {
		delete(s.topics, s.topicKey(k))
		s.topicsCost -= t.cost
	}
	s.unwatch(index)
	s.setDownload(index, nil)
	s.entries[index] = entry{}
	s.unused = append(s.unused, index)
}

// setDownload records the download from tiered storage that a partition waits for. nil means that it waits for none. A
// partition that waits needs no read until it changes.
func (s *partitionSet) setDownload(index uint32, download *replica.Pending) {
	e := &s.entries[index]
	if e.needsDownload {
		s.downloadCount--
	}
	e.needsDownload = download != nil
	if e.needsDownload {
		s.downloadCount++
		s.lastDownload = download
	} else if s.downloadCount == 0 {
		s.lastDownload = nil
	}
}

func (s *partitionSet) needsDownload() bool { return s.lastDownload != nil }

// close ends all watches, and gives back the memory.
func (s *partitionSet) close() {
	s.discharge()
	for index := range s.entries {
		if s.entries[index].used() {
			s.unwatch(uint32(index))
		}
	}
}
