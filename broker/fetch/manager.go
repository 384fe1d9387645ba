package fetch

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/replica"
)

// Special session epochs (KIP-227).
const (
	InitialEpoch = 0  // create a session
	FinalEpoch   = -1 // fetch without a session, and close the named one
)

// evictAfter is the idle time after which any new session may evict a session, and the age from
// which a more valuable new session may.
const evictAfter = 2 * time.Minute

// Manager keeps the fetch sessions, like Kafka's FetchManager. It is safe for concurrent use, and
// has no goroutine.
type Manager struct {
	slots         int // maximum number of sessions
	maxPartitions int // in all sessions
	lookup        lookup
	evictions     metrics.Counter
	spares        spareSets
	followers     *delayedFollowers // nil without replicas

	mu         sync.Mutex
	sessions   map[int32]*session
	partitions int // the sum of the sessions' sizes
}

// maxPartitions bounds the partitions in all sessions together. Each takes some 250 bytes. A client
// for whose partitions there is no room fetches without a session.
const maxPartitions = 250_000

// session is a fetch session. Manager.mu guards its fields. The set belongs to the fetch that has
// set busy.
type session struct {
	id       int32
	epoch    int32 // expected in the next request
	follower bool
	size     int // number of partitions after the last request
	created  time.Time
	lastUsed time.Time
	busy     bool // a fetch uses the session
	removed  bool // from Manager.sessions: the fetch that uses the session closes the set
	set      *set

	connection context.Context // the connection of the last request
	unbind     func() bool     // the end of connection no longer closes the session
}

// closeSet closes the set of a session that Manager.remove has returned. It does nothing for nil.
func (s *session) closeSet() {
	if s != nil {
		s.set.close()
	}
}

// New returns a Manager for at most slots sessions (max.incremental.fetch.session.cache.slots).
func New(slots int, replicas *replica.Replicas) (*Manager, error) {
	if replicas == nil {
		return nil, errors.New("fetch: replicas are required")
	}
	m, err := newManager(slots, lookupIn(replicas))
	if err != nil {
		return nil, err
	}
	m.followers = &delayedFollowers{expects: replicas.ExpectsFollower, brokers: map[*Delayed]int32{}}
	replicas.Subscribe(m.followers.roleChanged)
	return m, nil
}

func newManager(slots int, lookup lookup) (*Manager, error) {
	if slots < 0 {
		return nil, fmt.Errorf("fetch: the number of session slots is negative: %d", slots)
	}
	return &Manager{
		slots: slots, maxPartitions: maxPartitions, lookup: lookup, sessions: map[int32]*session{},
		spares: spareSets{byConnection: map[context.Context]*set{}},
	}, nil
}

// Fetch serves a request. If the request has to wait, Fetch returns a Delayed instead, which the
// caller starts. ctx is the context of the client's connection. When it ends, the caller ends the
// delayed fetch.
//
// A session ends with the connection of its last request. Kafka keeps it until another session
// evicts it. But a client that has lost its connection creates a new session. The old one would take
// memory for each of its partitions, and would be notified of every append.
func (m *Manager) Fetch(ctx context.Context, req *Request) (Response, *Delayed) {
	if req.SessionEpoch == InitialEpoch || req.SessionEpoch == FinalEpoch {
		if req.SessionID != 0 {
			m.drop(req.SessionID)
		}
		return m.full(ctx, req, req.SessionEpoch == InitialEpoch)
	}
	s, err := m.claim(ctx, req)
	if err != nil {
		return Response{Err: err}, nil
	}
	s.set.use(req.Subject)
	for i := range req.Partitions {
		s.set.put(&req.Partitions[i])
	}
	for _, k := range req.Forgotten {
		s.set.remove(k)
	}
	if s.set.size() == 0 { // the client has removed all partitions
		m.drop(s.id)
		m.release(s)
		return Response{}, nil
	}
	return m.begin(collector{set: s.set, lookup: m.lookup, req: req}, func(results []Result, throttled time.Duration) Response {
		m.release(s)
		return Response{SessionID: req.SessionID, Results: results, Throttled: throttled}
	})
}

// full serves a request that names all its partitions. With keep, it creates a session if there is
// room.
func (m *Manager) full(ctx context.Context, req *Request, keep bool) (Response, *Delayed) {
	set, reused := m.setFor(ctx, req)
	return m.begin(collector{set: set, lookup: m.lookup, req: req, full: true, lazy: !keep && !reused}, func(results []Result, throttled time.Duration) Response {
		// A throttled client asks for a session again.
		if keep && throttled == 0 && ctx.Err() == nil {
			if id := m.create(ctx, set, req.Reader.IsFollower() && req.Refuse == nil); id != 0 {
				return Response{SessionID: id, Results: results}
			}
		}
		if req.Reader.IsFollower() || !m.spares.keep(ctx, set) {
			set.close()
		}
		return Response{Results: results, Throttled: throttled}
	})
}

// setFor returns a set with all partitions of a request. reused means that an earlier fetch has left it.
func (m *Manager) setFor(ctx context.Context, req *Request) (s *set, reused bool) {
	awaited := replica.Commits
	if req.Reader.IsFollower() {
		awaited = replica.Appends
	} else if s = m.spares.take(ctx, req); s != nil {
		return s, true
	}
	s = newSet(req.ByID, len(req.Partitions))
	s.subject, s.awaited = req.Subject, awaited
	for i := range req.Partitions {
		s.put(&req.Partitions[i])
	}
	return s, false
}

// begin reads the partitions, and returns the response or the delayed fetch.
func (m *Manager) begin(c collector, respond func([]Result, time.Duration) Response) (Response, *Delayed) {
	d := &Delayed{collector: c, respond: respond}
	if d.collector.run() {
		return d.response(), nil
	}
	if m.followers != nil && c.req.Reader.IsFollower() {
		m.followers.add(d)
	}
	return Response{}, d
}

// claim finds the session of an incremental request, and marks it as busy.
func (m *Manager) claim(ctx context.Context, req *Request) (*session, error) {
	var victim *session // too large
	defer func() { victim.closeSet() }()
	m.mu.Lock()
	defer m.mu.Unlock()
	s, ok := m.sessions[req.SessionID]
	switch {
	case !ok:
		return nil, kerr.FetchSessionIDNotFound
	case s.epoch != req.SessionEpoch || s.busy:
		return nil, kerr.InvalidFetchSessionEpoch
	case s.set.byID != req.ByID:
		return nil, kerr.FetchSessionTopicIDError
	case m.partitions+len(req.Partitions) > m.maxPartitions && len(req.Partitions) > len(req.Forgotten):
		m.remove(s)
		victim = s
		return nil, kerr.FetchSessionIDNotFound
	}
	if s.connection != ctx {
		m.bind(s, ctx)
	}
	s.epoch = nextEpoch(s.epoch)
	s.busy = true
	s.lastUsed = time.Now()
	return s, nil
}

// bind closes the session when the connection ends. The caller holds mu.
func (m *Manager) bind(s *session, connection context.Context) {
	if s.unbind != nil {
		s.unbind()
	}
	s.connection = connection
	s.unbind = context.AfterFunc(connection, func() { m.connectionEnded(s, connection) })
}

// connectionEnded closes the session of a connection, unless another connection uses it now.
func (m *Manager) connectionEnded(s *session, connection context.Context) {
	m.mu.Lock()
	if s.removed || s.connection != connection {
		m.mu.Unlock()
		return
	}
	s = m.remove(s)
	m.mu.Unlock()
	s.closeSet()
}

func nextEpoch(epoch int32) int32 {
	if epoch == math.MaxInt32 {
		return 1
	}
	return epoch + 1
}

// release ends the use of a claimed session.
func (m *Manager) release(s *session) {
	size := s.set.size()
	m.mu.Lock()
	s.busy = false
	if !s.removed {
		m.partitions += size - s.size
	}
	s.size = size
	s.lastUsed = time.Now()
	removed := s.removed
	m.mu.Unlock()
	if removed {
		s.set.close()
	}
}

// drop closes a session, if there is one with this id.
func (m *Manager) drop(id int32) {
	m.mu.Lock()
	s := m.remove(m.sessions[id])
	m.mu.Unlock()
	s.closeSet()
}

// remove removes a session. It returns the session if the caller has to close its set. The caller
// holds mu.
func (m *Manager) remove(s *session) *session {
	if s == nil {
		return nil
	}
	delete(m.sessions, s.id)
	m.partitions -= s.size
	s.removed = true
	s.unbind()
	if s.busy {
		return nil // release closes the set
	}
	return s
}

// create creates a session for a set, and returns its id, or 0 if there is no room.
func (m *Manager) create(ctx context.Context, set *set, follower bool) int32 {
	now := time.Now()
	s := &session{epoch: 1, follower: follower, size: set.size(), created: now, lastUsed: now, set: set}
	m.mu.Lock()
	if m.partitions+s.size > m.maxPartitions {
		m.mu.Unlock()
		return 0
	}
	var victim *session
	if len(m.sessions) >= m.slots {
		evicted := m.toEvict(s, now)
		if evicted == nil {
			m.mu.Unlock()
			return 0
		}
		victim = m.remove(evicted)
		m.evictions.Inc()
	}
	for s.id == 0 || m.sessions[s.id] != nil {
		s.id = rand.Int32N(math.MaxInt32-1) + 1
	}
	m.sessions[s.id] = s
	m.partitions += s.size
	m.bind(s, ctx)
	m.mu.Unlock()
	victim.closeSet()
	return s.id
}

// toEvict chooses the session that a new one evicts, or nil. First comes a session that has been
// idle for evictAfter, then the least valuable one that the new session may evict. Followers are
// more valuable than consumers, and more partitions more than fewer. In its first two minutes a
// consumer's session can be evicted by followers only.
func (m *Manager) toEvict(added *session, now time.Time) *session {
	var idlest, least *session
	for _, s := range m.sessions {
		if idlest == nil || s.lastUsed.Before(idlest.lastUsed) {
			idlest = s
		}
		evictable := s.lastUsed.Sub(s.created) > evictAfter || added.follower && !s.follower
		if evictable && (least == nil || lessValuable(s, least)) {
			least = s
		}
	}
	switch {
	case idlest != nil && now.Sub(idlest.lastUsed) > evictAfter:
		return idlest
	case least == nil || lessValuable(added, least):
		return nil
	}
	return least
}

func lessValuable(a, b *session) bool {
	if a.follower != b.follower {
		return b.follower
	}
	if a.size != b.size {
		return a.size < b.size
	}
	return a.id < b.id
}

// Count returns the number of sessions and of partitions in them.
func (m *Manager) Count() (sessions, partitions int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.sessions {
		partitions += s.size
	}
	return len(m.sessions), partitions
}
