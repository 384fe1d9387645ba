package zookeeper

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Registration maintains this broker's node in /brokers/ids. After Start, it registers the broker again in each
// new session. It is safe for concurrent use.
type Registration struct {
	zk          *zkmeta.Brokers
	session     *session.Client
	predecessor *predecessor                              // saves the session to disk, for the next process
	node        atomic.Pointer[zkmeta.BrokerRegistration] // the content of the znode, without a timestamp
	maxWait     time.Duration                             // how long Start waits for an old registration to expire
	logger      *slog.Logger

	epoch       atomic.Int64
	first       chan struct{} // closed after the first registration
	registering *budget.Slots // a lock that Register holds
	saved       session.ID    // the session that was saved to disk; guarded by registering

	registeredSession atomic.Int64  // the session of the latest registration
	manual            atomic.Bool   // new sessions cause no registration, because a caller decides on that; see SetAutomatic
	due               chan struct{} // signalled when the session may be a new one
	running           async.Group
}

// NewRegistration returns the registration of a broker that has not registered yet. The session of c must
// have started.
func NewRegistration(c *Connection) *Registration {
	r := &Registration{
		zk:          c.client.Brokers,
		session:     c.session,
		predecessor: c.predecessor,
		maxWait:     c.cfg.Settings.SessionTimeout + 5*time.Second, // with a margin for ZooKeeper to notice the expiry
		logger:      c.cfg.Env.Logger,
	}
	r.registering = budget.NewSlots(1)
	r.first = make(chan struct{})
	r.due = make(chan struct{}, 1)
	r.epoch.Store(-1)
	c.OnSession(func(session.Event) { async.Signal(r.due) })
	return r
}

// Epoch returns the broker epoch of the current registration, −1 before the first one. The broker refuses the requests of a
// controller that name an older epoch.
func (r *Registration) Epoch() int64 { return r.epoch.Load() }

// Registered returns a channel that is closed when the broker has its first epoch.
func (r *Registration) Registered() <-chan struct{} { return r.first }

// Register registers the broker in a session.
func (r *Registration) Register(ctx context.Context, id session.ID) error {
	if err := r.registering.Acquire(ctx); err != nil {
		return err
	}
	defer r.registering.Release()
	r.saveSession(ctx, id)
	node := r.node.Load()
	epoch, err := r.zk.Register(ctx, id, withTimestamp(node))
	if err != nil {
		return err
	}
	if previous := r.epoch.Swap(epoch); previous == -1 {
		close(r.first)
	}
	r.registeredSession.Store(int64(id))
	if latest := r.node.Load(); latest != node { // Update has changed the endpoints meanwhile, before the znode existed
		return r.zk.Update(ctx, id, withTimestamp(latest))
	}
	return nil
}

// saveSession saves a session to disk, once. If this process dies, the next one can close that session, and need not wait for the
// old registration to expire. The caller holds r.registering.
func (r *Registration) saveSession(ctx context.Context, id session.ID) {
	current, password := r.session.SessionPassword()
	isReplaced := current != id // the password then belongs to another session
	if isReplaced || r.saved == id {
		return
	}
	if err := r.predecessor.saveWithTimeout(ctx, id, password); err != nil {
		r.logger.Warn("cannot save the ZooKeeper session to disk; after a crash the next start waits until the session expires",
			"err", err)
		return
	}
	r.saved = id
}

func withTimestamp(node *zkmeta.BrokerRegistration) zkmeta.BrokerRegistration {
	stamped := *node
	stamped.TimestampMS = time.Now().UnixMilli()
	return stamped
}

// Update replaces the endpoints in the registration. The controller then tells all brokers.
func (r *Registration) Update(ctx context.Context, endpoints []zkmeta.Endpoint) error {
	next := *r.node.Load()
	next.Endpoints = endpoints
	r.node.Store(&next)
	err := r.zk.Update(ctx, r.session.SessionID(), withTimestamp(&next))
	if errors.Is(err, session.ErrExpired) || errors.Is(err, session.ErrNoNode) {
		return nil // the broker is not registered now, and the next Register writes the new endpoints
	}
	return err
}

// renewBackoff is the pause after a failed registration.
const renewBackoff = time.Second

// renew registers the broker in each new session.
func (r *Registration) renew(ctx context.Context) {
	for async.Wait(ctx, r.due) == nil {
		id := r.session.SessionID()
		const noSession = 0
		hasNewSession := id != noSession && int64(id) != r.registeredSession.Load()
		if !hasNewSession || r.manual.Load() {
			continue
		}
		err := r.Register(ctx, id)
		switch {
		case err == nil:
			continue
		case ctx.Err() != nil:
			continue // Stop was called
		case errors.Is(err, session.ErrExpired):
			continue // the next session signals due again
		}
		r.logger.Error("cannot register this broker in the new ZooKeeper session", "err", err, "retry in", renewBackoff)
		if async.Sleep(ctx, renewBackoff) == nil {
			async.Signal(r.due)
		}
	}
}

// SetAutomatic turns the registration in new sessions on or off. While it is off, the caller must call Register.
func (r *Registration) SetAutomatic(on bool) {
	wasManual := r.manual.Swap(!on)
	if wasManual && on { // a new session may have begun while it was off
		async.Signal(r.due)
	}
}

// Stop stops registering in new sessions. The current registration stays.
func (r *Registration) Stop(ctx context.Context) error { return r.running.StopWithin(ctx) }
