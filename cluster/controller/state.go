package controller

import (
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// state is what the controller knows about the cluster, like Kafka's ControllerContext. It belongs to the goroutine of the
// controller's event loop. Its methods do no I/O and do not read the clock.
type state struct {
	brokers      map[int32]*broker // the live ones
	admissions   zkmeta.Admissions // the last known epoch of each broker; see admissions.go
	topics       map[string]*topic
	byID         map[protocol.TopicID]*topic
	partitions   int // the number of partitions in all topics
	deletions    map[string]*deletion
	updateNumber int64 // numbers the state changes that are sent to brokers
	// wantsRebalanceSoon is set when a preferred replica returns to its ISR, so that it soon gets its leadership back.
	wantsRebalanceSoon bool

	partitionIndexes
	runningMoves
	networkFaults
}

type partitionIndexes struct {
	assigned     map[int32]partitionSet                 // the partitions with a replica on a broker, by broker id, live or not
	notPreferred partitionSet                           // those that have a state, and are not led by their preferred replica
	leaderless   map[protocol.TopicPartition]*partition // the new and the offline ones; they get elections when a broker starts
	withELR      map[protocol.TopicPartition]*partition // those that have eligible leader replicas (KIP-966)
}

// runningMoves is the state of the reassignments.
type runningMoves struct {
	moving map[protocol.TopicPartition]*partition
	// dueMoves holds the moving partitions whose next step may be possible. They are taken topic by topic, so that one write of
	// the topic's znode can end many moves.
	dueMoves topicQueue[*topic, *partition]
	// undeleted holds the replicas that have left their partitions, and that their brokers have not deleted yet, by topic.
	undeleted map[string]map[replicaID]bool
}

// networkFaults is what the controller knows about brokers that cannot reach each other.
type networkFaults struct {
	links   cluster.LinkReport
	demoted map[int32]bool
	evicted map[int32]session.ID // the brokers that have lost their registration, but not their ZooKeeper session
	// uncheckedLinks holds the partitions that may depend on a broken link. The loop checks them after it has handled its events.
	uncheckedLinks map[protocol.TopicPartition]*partition
}

func newState() *state {
	return &state{
		brokers:   map[int32]*broker{},
		topics:    map[string]*topic{},
		byID:      map[protocol.TopicID]*topic{},
		deletions: map[string]*deletion{},
		partitionIndexes: partitionIndexes{
			assigned:     map[int32]partitionSet{},
			notPreferred: partitionSet{},
			leaderless:   map[protocol.TopicPartition]*partition{},
			withELR:      map[protocol.TopicPartition]*partition{},
		},
		runningMoves: runningMoves{
			moving:    map[protocol.TopicPartition]*partition{},
			undeleted: map[string]map[replicaID]bool{},
		},
		networkFaults: networkFaults{
			evicted:        map[int32]session.ID{},
			uncheckedLinks: map[protocol.TopicPartition]*partition{},
		},
	}
}

// topic is what the controller knows about one topic. The goroutines that send requests to brokers may read name, id and gone.
type topic struct {
	name       string
	id         protocol.TopicID
	gone       atomic.Bool // the topic is deleted or being deleted, so brokers must get no more partition states
	partitions map[int32]*partition
	// znode caches the version of the topic's znode, so that a write needs no read first. Only its Name, ZkVersion and Mzxid are set.
	// The version is valid only while the znode has the same assignments as the partitions here. Otherwise Mzxid is 0.
	znode          zkmeta.TopicEntry
	movesToWrite   map[*partition]bool // the partitions whose moves wait for a write of the znode
	movesWrittenAt time.Time
	// ownWrite means that this controller has written the znode, and has not read it since. If the znode's watch fires while
	// ownWrite is set, there is probably nothing new to read.
	ownWrite bool
	// minInSync is min.insync.replicas, or 0 if the configuration is invalid. It is read before the first change of an ISR.
	minInSync    int
	hasMinInSync bool
}

// addPartitions adds the partitions of an assignment that are not known yet. It returns
// them sorted by number.
func (s *state) addPartitions(name string, a zkmeta.TopicAssignment) []*partition {
	t, known := s.topics[name]
	if !known {
		t = &topic{name: name, id: a.ID, partitions: make(map[int32]*partition, len(a.Partitions))}
		s.topics[name] = t
		s.byID[t.id] = t
	}
	var added []*partition
	for number, assignment := range a.Partitions {
		if _, known := t.partitions[number]; known {
			continue
		}
		p := &partition{TopicPartition: protocol.TopicPartition{Topic: t.name, Partition: number}, topic: t}
		s.setAssignment(p, assignment)
		s.partitions++
		t.partitions[number] = p
		s.leaderless[p.TopicPartition] = p
		added = append(added, p)
	}
	sortPartitions(added)
	return added
}

func (s *state) removeTopic(name string) {
	t, known := s.topics[name]
	if !known {
		return
	}
	t.gone.Store(true)
	s.partitions -= len(t.partitions)
	for _, p := range t.partitions {
		s.removeFromIndexes(p)
		s.removeMove(p)
		s.removeLeaderless(p)
		delete(s.withELR, p.TopicPartition)
		for _, id := range p.assignment.Replicas {
			if b := s.brokers[id]; b != nil {
				delete(b.offline, p.TopicPartition)
			}
		}
	}
	delete(s.topics, name)
	delete(s.byID, t.id)
	delete(s.deletions, name)
	delete(s.undeleted, name)
}

func (s *state) partition(tp protocol.TopicPartition) (*partition, bool) {
	t, known := s.topics[tp.Topic]
	if !known {
		return nil, false
	}
	p, known := t.partitions[tp.Partition]
	return p, known
}

// isCurrent reports whether p still exists: its topic has not been deleted or replaced.
func (s *state) isCurrent(p *partition) bool {
	known, _ := s.partition(p.TopicPartition)
	return p == known
}
