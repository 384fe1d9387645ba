package fetch

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// This file has the fetch sessions. A sessionCache limits the number and the memory of sessions, and evicts some to make room.
// Clients and followers have separate caches.

// sessions finds the sessions by their id, without a lock. It is safe for concurrent use.
type sessions struct {
	table     sync.Map  // of *session, by id
	workSlots workSlots // limits how many large sets are worked on at a time
}

// session is a fetch session. One fetch at a time uses it, and owns its set of partitions for as long as busy is true.
// mu may be taken while the cache's lock is held.
type session struct {
	id        int32
	all       *sessions
	cache     *sessionCache
	follower  bool // the request that opened the session had UsesFollowerBudgets
	replicaID int32
	created   time.Time
	set       *partitionSet

	// Only the fetch that uses the session changes size and cost, and it holds the cache's lock for that.
	size int   // number of partitions
	cost int64 // the memory that the cache counts for the session

	mu          sync.Mutex
	epoch       int32 // expected in the next request
	brokerEpoch int64 // the follower's in its last request, or −1
	lastUsed    time.Time
	lastRecords time.Time       // when a response last had records; at first when the session was created
	continued   bool            // an incremental request has come
	busy        bool            // a fetch uses the session
	ended       bool            // the session has ended; if it is busy, the fetch that uses it frees it
	connection  context.Context // the connection of the last request
	unbind      func() bool     // keeps the session from ending with that connection; see bind
}

func (all *sessions) get(id int32) *session {
	s, _ := all.table.Load(id)
	found, _ := s.(*session)
	return found
}

// find returns the session that a request names, or nil. A follower's session is returned only to authorized requests of
// that follower.
func (all *sessions) find(req *Request) *session {
	s := all.get(req.SessionID)
	if s == nil || !s.follower {
		return s
	}
	if req.Reader.ReplicaID != s.replicaID || req.Refuse != nil { // Refuse is set if the sender is not authorized
		return nil
	}
	return s
}

// open creates a session for a set, and marks it as busy. It returns nil if there is no room. active means that the fetch
// has records. The cache takes that into account when it decides whether to evict other sessions for this one.
func (all *sessions) open(ctx context.Context, cache *sessionCache, set *partitionSet, req *Request, active bool) *session {
	now := time.Now()
	s := &session{
		all:         all,
		cache:       cache,
		follower:    req.UsesFollowerBudgets,
		replicaID:   req.Reader.ReplicaID,
		created:     now,
		set:         set,
		size:        set.size(),
		cost:        set.cost(),
		epoch:       1,
		brokerEpoch: req.Reader.BrokerEpoch,
		lastUsed:    now,
		lastRecords: now,
		busy:        true,
	}
	all.add(s)
	evicted, admitted := cache.admit(s, active)
	for _, victim := range evicted {
		victim.end()
		victim.set.interrupt() // end a waiting fetch now, because the cache no longer counts the memory that it holds
	}
	if !admitted {
		all.table.Delete(s.id)
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bind(ctx)
	return s
}

func (all *sessions) add(s *session) {
	for {
		s.id = rand.Int32N(math.MaxInt32-1) + 1
		if _, taken := all.table.LoadOrStore(s.id, s); !taken {
			return
		}
	}
}

// endIfNeverUsed ends the session with this id, unless it has had an incremental request. Some clients open a session with
// every fetch and never use it. Their sessions would otherwise fill the cache.
func (all *sessions) endIfNeverUsed(id int32) {
	s := all.get(id)
	if s == nil {
		return
	}
	s.mu.Lock()
	continued := s.continued
	s.mu.Unlock()
	if !continued {
		s.end()
	}
}

// claim checks an incremental request, and marks the session as busy with it. ctx identifies the request's connection.
func (s *session) claim(ctx context.Context, req *Request) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.ended:
		return kerr.FetchSessionIDNotFound
	case s.epoch != req.SessionEpoch || s.busy:
		return kerr.InvalidFetchSessionEpoch
	case s.set.byID != req.ByID:
		return kerr.FetchSessionTopicIDError
	}
	if s.connection != ctx { // the client continues the session on another connection
		s.unbind()
		s.bind(ctx)
	}
	s.epoch = nextEpoch(s.epoch)
	s.brokerEpoch = req.Reader.BrokerEpoch
	s.busy = true
	s.continued = true
	return nil
}

func nextEpoch(epoch int32) int32 {
	if epoch == math.MaxInt32 {
		return 1
	}
	return epoch + 1
}

// bind ends the session when the connection ends, unless another connection uses it by then. The caller holds mu.
func (s *session) bind(connection context.Context) {
	s.connection = connection
	s.unbind = context.AfterFunc(connection, func() {
		s.mu.Lock()
		bound := s.connection == connection
		s.mu.Unlock()
		if bound {
			s.end()
		}
	})
}

// release ends a fetch's use of the session. active means that its response has records.
func (s *session) release(active bool) {
	now := time.Now()
	s.mu.Lock()
	s.busy = false
	s.lastUsed = now
	if active {
		s.lastRecords = now
	}
	ended := s.ended
	s.mu.Unlock()
	if ended {
		s.free()
	}
}

// abort ends the session, and the caller's use of it.
func (s *session) abort() {
	s.end()
	const active = false
	s.release(active)
}

// end ends the session, and frees it. If a fetch uses the session, that fetch frees it later, in release.
func (s *session) end() {
	s.mu.Lock()
	mustFree := !s.ended && !s.busy
	s.ended = true
	s.mu.Unlock()
	if mustFree {
		s.free()
	}
}

// free runs once, when the session has ended and no fetch uses it.
func (s *session) free() {
	s.unbind()
	// A follower, or a client that is still connected, may need the memory at once for its next session.
	if s.follower || s.connection.Err() == nil {
		s.remove()
		return
	}
	// The client has disconnected, so there is no hurry. A large set is costly to remove, so startIfLarge lets the removal wait for a
	// free work slot. For a small set, startIfLarge calls s.remove directly.
	s.all.workSlots.startIfLarge(s.set, s.remove)
}

func (s *session) remove() {
	s.cache.leave(s)
	s.all.table.Delete(s.id)
	s.set.close()
}
