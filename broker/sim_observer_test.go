package broker

import (
	"fmt"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
)

// observations are the responses that clients got and the roles that brokers had. They record every
// violation.
type observations struct {
	mu        sync.Mutex
	leaders   map[simPartitionEpoch]int32 // the leader of a partition in an epoch
	roles     map[simReplica]simRole      // what brokers take themselves for
	epochs    [simPartitions]int32        // the newest that clients know
	latest    [simPartitions]int64        // the highest end that was reported
	responses int                         // ends
	wrong     []string
}

type simPartitionEpoch struct {
	partition protocol.TopicPartition
	epoch     int32
}

type simReplica struct {
	broker    int32
	partition protocol.TopicPartition
}

// simRole is the role of a broker, since when it has it, and how often it has changed.
type simRole struct {
	leads   bool
	epoch   int32
	since   time.Time
	changes int
}

func newObservations() *observations {
	return &observations{leaders: map[simPartitionEpoch]int32{}, roles: map[simReplica]simRole{}}
}

func (o *observations) bad(format string, args ...any) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.badLocked(format, args...)
}

func (o *observations) badLocked(format string, args ...any) {
	const enough = 10
	if len(o.wrong) < enough {
		o.wrong = append(o.wrong, fmt.Sprintf(format, args...))
	}
}

// took records a change of a broker's role.
func (o *observations) took(broker int32, e replica.RoleEvent) {
	o.mu.Lock()
	defer o.mu.Unlock()
	leads := e.Role == replica.Leader
	if leads {
		o.leadsLocked(broker, simPartitionEpoch{e.Partition, e.Epoch})
	}
	post := simReplica{broker, e.Partition}
	o.roles[post] = simRole{leads, e.Epoch, time.Now(), o.roles[post].changes + 1}
}

// begins records the start of a broker, which has no roles yet.
func (o *observations) begins(broker int32) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for post, role := range o.roles {
		if post.broker == broker {
			o.roles[post] = simRole{since: time.Now(), changes: role.changes + 1}
		}
	}
}

func (o *observations) role(broker int32, partition protocol.TopicPartition) simRole {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.roles[simReplica{broker, partition}]
}

func (o *observations) leadsLocked(broker int32, r simPartitionEpoch) {
	if before, known := o.leaders[r]; known && before != broker {
		o.badLocked("partition %v has two leaders in epoch %d, brokers %d and %d", r.partition, r.epoch, before, broker)
	}
	o.leaders[r] = broker
}

// told records the leaders in a response of a broker.
func (o *observations) told(found []leaderAndEpoch) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for p, at := range found {
		if at.leader > 0 {
			o.leadsLocked(at.leader, simPartitionEpoch{simPartition(int32(p)), at.epoch})
		}
		o.epochs[p] = max(o.epochs[p], at.epoch)
	}
}

func (o *observations) known() (epochs [simPartitions]int32, latest [simPartitions]int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.epochs, o.latest
}

// ended checks end offsets in a response. floor was the highest known one when the request was
// sent.
func (o *observations) ended(broker int32, ends []reportedEnd, floor [simPartitions]int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for p, end := range ends {
		if end.offset < 0 {
			continue
		}
		o.responses++
		o.leadsLocked(broker, simPartitionEpoch{simPartition(int32(p)), end.epoch})
		o.epochs[p] = max(o.epochs[p], end.epoch)
		if end.offset < floor[p] {
			o.badLocked("broker %d says in epoch %d that partition %d ends at %d, after a response of %d", broker, end.epoch, p, end.offset, floor[p])
		}
		o.latest[p] = max(o.latest[p], end.offset)
	}
}

// observe asks one broker for end offsets all the time. As clients do, it sends the latest leader
// epoch of any response. A replaced leader that cannot know this then does not respond.
func (s *simulation) observe(broker int32, stop <-chan struct{}) {
	w := wire{process: s.clients}
	defer w.close()
	rnd := s.random(2000 + uint64(broker))
	for !closed(stop) {
		epochs, floor := s.seen.known()
		ends, again, err := w.listEnds(broker, epochs[:])
		if err == nil {
			s.seen.ended(broker, ends, floor)
		}
		if again {
			if found, err := w.leaders(broker); err == nil {
				s.seen.told(found)
			}
			continue
		}
		time.Sleep(time.Duration(20+rnd.IntN(300)) * time.Millisecond)
	}
}
