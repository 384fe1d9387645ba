package share

import (
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

type sessions struct {
	mu         sync.RWMutex // held only to use the fields
	byKey      map[sessionKey]*session
	lastHolder queue.Holder // the number of the newest session; see session.holder
}

type sessionKey struct{ group, member string }

// bytes returns the memory of a session with this key, without its entries.
func (k sessionKey) bytes() int64 { return sessionBytes + int64(len(k.group)+len(k.member)) }

func (t *sessions) get(key sessionKey) *session {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.byKey[key]
}

func (t *sessions) all() []*session {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Values(t.byKey))
}

func (t *sessions) len() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.byKey)
}

// sessionOrNew returns the session of a member. If there is none, it adds one, within the broker's limits.
func (m *Manager) sessionOrNew(key sessionKey, c Connection) (*session, error) {
	t := &m.sessions
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.byKey[key]; s != nil {
		return s, nil
	}
	if len(t.byKey) >= m.cfg.MaxSessions {
		m.refusedSessions.CountRefusal()
		return nil, apierror.New(kerr.ShareSessionLimitReached,
			"The broker has %d share sessions, which is its group.share.max.share.sessions.", len(t.byKey))
	}
	if !m.memory.reserve(key.bytes()) {
		return nil, errSessionRoom
	}
	t.lastHolder++
	s := &session{
		manager:    m,
		key:        key,
		holder:     t.lastHolder,
		connection: c.Number,
		byID:       map[PartitionID]*entry{},
		rotation:   int(t.lastHolder % 1024), // different sessions begin with different partitions
	}
	t.byKey[key] = s
	return s, nil
}

var errSessionRoom = apierror.New(kerr.ShareSessionLimitReached,
	"The broker has no memory for more share sessions and their partitions. Raise gracchus.share.memory.bytes.")

// logRefusal logs that a session was refused. Most clients retry without reporting the error to the application.
func (m *Manager) logRefusal(group string, err error) {
	if m.refusals.Allow() {
		m.cfg.Logger.Warn("refused a share session, so a worker gets no records",
			"group", loglimit.Shorten(group), "err", err, "suppressed", m.refusals.Suppressed())
	}
}
