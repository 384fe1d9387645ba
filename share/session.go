package share

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// session is a share session (KIP-932): the partitions from which one member fetches on this broker.
type session struct {
	manager *Manager
	key     sessionKey
	holder  queue.Holder // a number that identifies the session as the holder of records
	closed  atomic.Bool
	// lastDelivery is the share-partition that most recently gave the member a record in its last delivery, or nil.
	lastDelivery atomic.Pointer[partition]
	exclusive    exclusiveState // decides when the member gets a single record exclusively; see exclusive.go

	mu        sync.Mutex
	epoch     int32 // the epoch that the next request must have
	entries   []*entry
	byID      map[PartitionID]*entry
	rotation  int         // counts fetches, so that each fetch begins with another partition
	fetch     *Call       // the last fetch
	pace      *memberPace // how fast the member works; nil unless the group is or was a job queue
	cleanStop *cleanStop  // set by a closing request that gives back unprocessed records (stop.go)

	connection        uint64 // Connection.Number of the session's connection
	disconnected      bool   // the session has outlived its connection; see long_jobs.go
	leftGroup         bool   // the member has left its group by itself
	client            clientTraits
	lastRequest       time.Duration
	keepOpen          func()      // keeps the broker from closing the connection as idle
	unwatchConnection func() bool // stops watching for the end of the connection; nil until the first connect
}

var errNoSession = apierror.New(kerr.ShareSessionNotFound,
	"The share session was not found. It ends with its connection; open a new one with epoch 0.")

// lockSession returns the session of a request with its lock held, and advances its epoch.
func (m *Manager) lockSession(req *Request) (*session, error) {
	key := sessionKey{req.Group, req.Member}
	if req.Epoch == OpenEpoch {
		return m.openSession(key, req)
	}
	s := m.sessions.get(key)
	if s == nil {
		return nil, errNoSession
	}
	s.mu.Lock()
	if err := s.checkEpoch(req.Epoch); err != nil {
		s.mu.Unlock()
		return nil, err
	}
	s.epoch = s.epoch%math.MaxInt32 + 1 // after the largest epoch comes 1
	if s.disconnected && req.Fetch {    // the member is back, so the session continues on the new connection
		s.connect(req.Connection)
	}
	return s, nil
}

// checkEpoch returns an error unless the session accepts a request with this epoch. The caller holds mu.
func (s *session) checkEpoch(epoch int32) error {
	switch {
	case s.closed.Load():
		return errNoSession
	case epoch != CloseEpoch && epoch != s.epoch:
		return apierror.New(kerr.InvalidShareSessionEpoch, "The share session expects epoch %d, not %d.", s.epoch, epoch)
	}
	return nil
}

// openSession opens a session, and returns it with its lock held. If the member has a session on the same connection,
// the member keeps its records. A session on another connection is closed.
func (m *Manager) openSession(key sessionKey, req *Request) (*session, error) {
	if !req.Fetch {
		return nil, apierror.New(kerr.InvalidShareSessionEpoch, "Only ShareFetch can open a share session.")
	}
	if slices.ContainsFunc(req.Partitions, func(p PartitionRequest) bool { return len(p.Acks) > 0 }) {
		return nil, apierror.New(kerr.InvalidRequest, "A request that opens a share session cannot acknowledge records.")
	}
	m.holderCheckOnce.Do(func() { m.every(holderCheckInterval, m.checkHolders) })
	for {
		s, err := m.sessionOrNew(key, req.Connection)
		if err != nil {
			return nil, err
		}
		s.mu.Lock()
		// The member's old session is of no use if it is on another connection, or was closed while this call waited for its lock.
		if s.connection != req.Connection.Number || s.closed.Load() {
			closed := s.close(releaseRecords)
			s.mu.Unlock()
			closed.cleanUp()
			continue // the old session is gone, so the next pass creates a new one
		}
		s.begin(req.Connection)
		return s, nil
	}
}

// begin applies an opening request, to a new session or to one that the client opens again. The caller holds mu.
func (s *session) begin(c Connection) {
	if s.unwatchConnection == nil { // the session is new
		s.connect(c)
	}
	s.epoch = 1
	// An opening request names all partitions that it wants. Mark all as forgotten here; s.update later unmarks the named ones.
	for _, e := range s.entries {
		e.forgotten = true
	}
	// A client that opens its session again may have dropped its records, and would then never acknowledge them. The record
	// locks must therefore expire, even with gracchus.lock=session, where a lock otherwise lasts as long as the session.
	for _, p := range s.attached() {
		p.makeLocksTimed(s.holder)
	}
}

// connect binds the session to a connection. The caller holds mu.
func (s *session) connect(c Connection) {
	s.connection = c.Number
	s.disconnected = false
	s.client = traitsOf(c.Software)
	s.keepOpen = c.KeepOpen
	s.unwatchConnection = context.AfterFunc(c.Context, func() { s.connectionClosed(c.Draining) })
}

// resumeFetch lets the member's fetch try again, if one waits. It takes mu.
func (s *session) resumeFetch() {
	s.mu.Lock()
	fetch := s.fetch
	s.mu.Unlock()
	if fetch != nil {
		go fetch.resume()
	}
}

func (s *session) rules() *queue.Rules { return &s.manager.cfg.Settings(s.key.group).Queue }
