package console

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// anonymous is the id of the session that all visitors without a login share.
const anonymous = ""

// session is one login. Its client is opened on demand, and closed after clientIdle without a request.
type session struct {
	id, user, password string
	opening            *budget.Slots // a lock, which is held while a request gets or opens the client

	// What the session has recently read from the cluster.
	metadata    cached[*kmsg.MetadataResponse]
	overview    cached[*overview]
	versions    cached[map[int32]string]
	groups      cached[*groupList]
	queues      cached[*queueList]
	relayTopics cached[relaysFound]
	assigned    cached[*assignments]
	mirrors     cached[[]*mirrors.Mirror]
	diagnosis   diagnoses

	// Guarded by sessions.mu.
	open     *kgo.Client // the open client, or nil
	inUse    int         // number of requests that use that client
	lastUsed time.Time
	ended    bool
}

func (s *session) hasLogin() bool { return s.id != anonymous }

// dropCaches drops the cached values that may be outdated after the user has changed something in the cluster.
func (s *session) dropCaches() {
	s.metadata.forget()
	s.overview.forget()
	s.groups.forget()
	s.assigned.forget()
	s.queues.forget()
	s.relayTopics.forget()
	s.diagnosis.forget()
}

var errEnded = errors.New("the session has ended")

// connectFunc opens a Kafka client that logs in as a user. It is the type of [Config.Connect].
type connectFunc func(ctx context.Context, user, password string, options ...kgo.Opt) (*kgo.Client, error)

// sessions has the sessions by their ids. An id is secret, because it proves the login.
type sessions struct {
	dial connectFunc

	mu     sync.Mutex
	byID   map[string]*session
	sweeps *time.Timer // nil while there are no sessions
	closed bool
}

func newSessions(dial connectFunc) *sessions {
	return &sessions{dial: dial, byID: map[string]*session{}}
}

// find returns the session with an id, or nil.
func (all *sessions) find(id string) *session {
	all.mu.Lock()
	defer all.mu.Unlock()
	s := all.byID[id]
	if s != nil {
		s.lastUsed = time.Now()
	}
	return s
}

// anonymous returns the session that all visitors without a login share.
func (all *sessions) anonymous() *session {
	if s := all.find(anonymous); s != nil {
		return s
	}
	return all.add(anonymous, "", "", nil) // without a user, a password or an open client
}

// start returns a new session for a user. The session takes over the client with which the login was checked.
func (all *sessions) start(user, password string, client *kgo.Client) *session {
	return all.add(rand.Text(), user, password, client)
}

func (all *sessions) add(id, user, password string, client *kgo.Client) *session {
	s := &session{id: id, user: user, password: password, opening: budget.NewSlots(1), open: client, lastUsed: time.Now()}
	all.mu.Lock()
	if old := all.byID[id]; old != nil {
		all.mu.Unlock()
		return old // a concurrent request has added the anonymous session
	}
	all.byID[id] = s
	s.ended = all.closed // after close, a new session is unusable from the start
	if all.sweeps == nil && !all.closed {
		all.sweeps = time.AfterFunc(sweepEvery, all.sweep)
	}
	idle := all.trim()
	all.mu.Unlock()
	closeAll(idle)
	return s
}

// connect returns the client of a session, and opens it if necessary. The caller calls release when
// it needs the client no longer.
func (all *sessions) connect(ctx context.Context, s *session) (client *kgo.Client, release func(), err error) {
	if err := s.opening.Acquire(ctx); err != nil {
		return nil, nil, err
	}
	defer s.opening.Release()
	release = func() { all.release(s) }
	if client := all.useOpenClient(s); client != nil {
		return client, release, nil
	}
	client, err = all.dial(ctx, s.user, s.password)
	if err != nil {
		return nil, nil, err
	}
	if err := all.useNewClient(s, client); err != nil {
		client.Close()
		return nil, nil, err
	}
	return client, release, nil
}

// useOpenClient returns the session's client and marks it as in use. It returns nil if the session has ended or has no client.
func (all *sessions) useOpenClient(s *session) *kgo.Client {
	all.mu.Lock()
	defer all.mu.Unlock()
	if s.ended || s.open == nil {
		return nil
	}
	s.inUse++
	return s.open
}

// useNewClient gives a client to a session that has none, and marks it as in use. It fails if the session has ended.
func (all *sessions) useNewClient(s *session, client *kgo.Client) error {
	all.mu.Lock()
	defer all.mu.Unlock()
	if s.ended {
		return errEnded
	}
	s.open = client
	s.inUse++
	return nil
}

func (all *sessions) release(s *session) {
	all.mu.Lock()
	s.inUse--
	s.lastUsed = time.Now()
	idle := all.trim()
	all.mu.Unlock()
	closeAll(idle)
}
