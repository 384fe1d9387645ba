package fetch

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/replica"
)

// Special session epochs (KIP-227).
const (
	InitialEpoch = 0  // create a session
	FinalEpoch   = -1 // fetch without a session, and close the named one
)

// AnySessions, as Config.ClientSessions, allows as many sessions as fit into their memory.
const AnySessions = math.MaxInt

// Config has the limits of a Manager.
type Config struct {
	ClientSessions       int   // how many sessions clients may have
	ClientSessionBytes   int64 // the memory for all sessions of clients
	FollowerSessionBytes int64 // the memory for all sessions of followers
	// WaitingBytes is the memory for the partition sets of fetches without a session. Clients and followers each have this much.
	WaitingBytes int64
	// LightWaitBytes is the memory for light waits, which begin when WaitingBytes is used up.
	LightWaitBytes int64
	// WorkSlots is the number of work slots. A goroutine needs one to build the large response of a fetch that has waited, or to close
	// a client's large set.
	WorkSlots int
}

// Manager serves fetches and keeps their sessions, like Kafka's FetchManager. It is safe for concurrent use, and
// needs no stop.
type Manager struct {
	lookup          lookup
	clientBudgets   readerBudgets
	followerBudgets readerBudgets
	sessions        sessions // finds the sessions of both clients and followers
	connections     sync.Map // of *connection, by its context: what a connection keeps between full fetches
	lightWaits      lightWaits
	workSlots       workSlots
	// waitingFollowers has the waiting fetches of followers. It ends such a wait early when this broker begins to lead more of that
	// follower's partitions, so that the follower can ask for them. It is nil only in tests.
	waitingFollowers *delayedFollowers
}

// readerBudgets is the memory of all clients, or of all followers. Clients cannot take the memory of followers, nor followers that
// of clients.
type readerBudgets struct {
	sessions sessionCache  // limits their sessions, and chooses which to evict
	waiting  budget.Memory // for the sets of fetches without a session
}

// New returns a Manager for the partitions of this broker.
func New(cfg Config, replicas *replica.Replicas) (*Manager, error) {
	if replicas == nil {
		return nil, errors.New("fetch: replicas are required")
	}
	m, err := newManager(cfg, lookupIn(replicas))
	if err != nil {
		return nil, err
	}
	m.waitingFollowers = &delayedFollowers{expectsMorePartitions: replicas.ExpectsFollower}
	replicas.Subscribe(m.waitingFollowers.roleChanged)
	return m, nil
}

func newManager(cfg Config, lookup lookup) (*Manager, error) {
	if cfg.ClientSessions < 0 || cfg.WorkSlots < 1 {
		return nil, fmt.Errorf("fetch: the limits are not valid: %+v", cfg)
	}
	m := &Manager{lookup: lookup, workSlots: workSlots{budget.NewSlots(cfg.WorkSlots)}}
	m.sessions.workSlots = m.workSlots
	m.clientBudgets.sessions.init(cfg.ClientSessions, cfg.ClientSessionBytes)
	m.followerBudgets.sessions.init(AnySessions, cfg.FollowerSessionBytes)
	m.clientBudgets.waiting.Limit = cfg.WaitingBytes
	m.followerBudgets.waiting.Limit = cfg.WaitingBytes
	m.lightWaits.init(cfg.LightWaitBytes)
	return m, nil
}

func (m *Manager) budgetsOf(req *Request) *readerBudgets {
	if req.UsesFollowerBudgets {
		return &m.followerBudgets
	}
	return &m.clientBudgets
}

// Fetch serves a request. If the request has to wait, Fetch returns a Delayed instead, which the
// caller starts. ctx is the context of the client's connection. When it ends, the caller ends the
// delayed fetch.
//
// A session ends with the connection of its last request. Kafka keeps it until another session
// evicts it. But a client that has lost its connection creates a new session. The old one would take
// memory for each of its partitions, and would be notified of every append.
func (m *Manager) Fetch(ctx context.Context, req *Request) (Response, *Delayed) {
	if req.SessionEpoch != InitialEpoch && req.SessionEpoch != FinalEpoch {
		return m.incremental(ctx, req)
	}
	if req.SessionID != 0 { // a full fetch closes the session that it names
		if s := m.sessions.find(req); s != nil {
			s.end()
		}
	}
	return m.full(ctx, req)
}

// incremental serves a request in a session.
func (m *Manager) incremental(ctx context.Context, req *Request) (Response, *Delayed) {
	s := m.sessions.find(req)
	if s == nil {
		return Response{Err: kerr.FetchSessionIDNotFound}, nil
	}
	// s.claim marks the session as busy with this request. That lasts until s.release, or s.abort, which also ends the session.
	if err := s.claim(ctx, req); err != nil {
		return Response{Err: err}, nil
	}
	s.set.setClient(req.Subject) // checks the rights to the topics again if the client's rights have changed
	s.set.update(req)
	if s.set.size() == 0 { // the client has removed all partitions
		s.abort()
		return Response{}, nil
	}
	// A follower has a session in the clients' cache if it opened the session before this broker knew its registration.
	// End that session, so that the follower opens one in the followers' cache.
	inWrongCache := req.UsesFollowerBudgets && !s.follower
	if inWrongCache || !s.cache.resize(s) { // resize fails if there is no memory for the added partitions
		s.abort()
		return Response{Err: kerr.FetchSessionIDNotFound}, nil
	}
	s.set.recordTopics(req) // for the report of which client reads which topics
	d := &Delayed{collector: collector{set: s.set, lookup: m.lookup, req: req}}
	d.buildResponse = func(results []Result, throttled time.Duration) Response {
		s.release(hasRecords(results))
		return Response{SessionID: req.SessionID, Results: results, Throttled: throttled}
	}
	if done := d.collector.run(); done {
		return d.conclude(), nil
	}
	return Response{}, m.delay(d)
}

// delay prepares a fetch for its wait, which the caller of Fetch starts.
func (m *Manager) delay(d *Delayed) *Delayed {
	d.workSlots = m.workSlots
	if m.waitingFollowers != nil && d.collector.req.UsesFollowerBudgets {
		m.waitingFollowers.add(d)
	}
	return d
}

// Count returns the number of sessions and of partitions in them.
func (m *Manager) Count() (sessions, partitions int) {
	clients, clientPartitions := m.clientBudgets.sessions.count()
	followers, followerPartitions := m.followerBudgets.sessions.count()
	return clients + followers, clientPartitions + followerPartitions
}
