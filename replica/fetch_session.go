package replica

import (
	"iter"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Special session epochs (KIP-227).
const (
	sessionInitial int32 = 0 // the request names all partitions, and asks for a new session
	sessionFirst   int32 = 1 // the first incremental request; the epoch also wraps around to this value
)

// fetchSession is the follower's side of a fetch session. The leader remembers the partitions
// and their fetch offsets, so a request only names the partitions whose state has changed. Idle
// partitions cost nothing.
//
// Only the fetcher's goroutine uses it.
type fetchSession struct {
	id, epoch     int32
	useTopicNames bool // identify topics by name, because some have no id

	// changed lists the partitions for the next request. An entry is outdated if its flag inNextRequest is false: to save a
	// search, the method remove clears that flag and leaves the entry in the list.
	changed    []*fetchedPartition
	forgotten  map[fetchTarget]struct{} // partitions to remove from the leader's session
	size       int                      // partitions in the session
	numChanged int                      // the partitions that have inNextRequest set

	req     kmsg.FetchRequest // reused
	topics  map[topicKey]int  // index of each topic in req
	largest int               // the most partitions in a request since the last shrink
}

// fetchTarget identifies a partition in requests: by its topic's id or name.
type fetchTarget struct {
	topicKey
	partition int32
}

type topicKey struct {
	id    protocol.TopicID
	topic string // only without an id
}

// fetchedPartition is a partition that a fetcher replicates from its leader. It is valid for one role of the replica. When the
// role changes, the fetchedPartition is removed and a new one is added.
type fetchedPartition struct {
	partition     *Partition
	role          *role
	id            protocol.TopicID // zero if the topic has none
	target        fetchTarget
	sentPosition  position      // the offsets and epochs that were last sent to the leader, if inSession
	inSession     bool          // the partition is in the leader's session
	inNextRequest bool          // the next request must name the partition
	catchingUp    bool          // it replicates a backlog, as after a reassignment, and the fetcher limits its speed (catch_up.go)
	isOverruled   bool          // the leader has overruled an objection, and has accepted no fetch since (objection_follower.go)
	failures      int           // consecutive failures
	fullDisk      fullDiskTimer // measures how long a full disk has refused the partition's records

	remoteStart         *remoteStartAttempt // a running attempt to move the log past the records that only tiered storage has, or nil
	remoteStartFailures int                 // consecutive failures of such attempts
}

func newFetchSession() fetchSession {
	return fetchSession{forgotten: map[fetchTarget]struct{}{}, topics: map[topicKey]int{}}
}

// add puts a partition into the next request, because it is new or its position has changed.
func (s *fetchSession) add(fp *fetchedPartition) {
	if !fp.inNextRequest {
		fp.inNextRequest = true
		s.numChanged++
		s.changed = append(s.changed, fp)
	}
}

func (s *fetchSession) remove(fp *fetchedPartition) {
	if fp.inNextRequest {
		fp.inNextRequest = false
		s.numChanged--
	}
	if fp.inSession {
		fp.inSession = false
		s.size--
		s.forgotten[fp.target] = struct{}{}
	}
}

// reset begins a new session with the given partitions. The leader closes the old session when
// it sees the old id in the request.
func (s *fetchSession) reset(all iter.Seq[*fetchedPartition]) {
	s.epoch = sessionInitial
	clear(s.changed)
	clear(s.forgotten)
	s.changed = s.changed[:0]
	s.size = 0
	s.numChanged = 0
	for fp := range all {
		fp.inSession = false
		fp.inNextRequest = false
		s.add(fp)
	}
}

// empty reports whether there is nothing to fetch.
func (s *fetchSession) empty() bool { return s.size == 0 && s.numChanged == 0 }

// responded advances the session epoch after a response with this session id. The id 0 means that the leader keeps no session.
func (s *fetchSession) responded(id int32) {
	switch {
	case id == 0:
		s.id = 0
		s.epoch = sessionInitial
	case s.epoch == sessionInitial:
		s.id = id
		s.epoch = sessionFirst
	case s.epoch == math.MaxInt32:
		s.epoch = sessionFirst
	default:
		s.epoch++
	}
}
