package session

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Client keeps one ZooKeeper session alive, and opens a new one when it expires. All
// methods may be called concurrently.
//
// A client has these goroutines: Client.run connects and reconnects, dispatcher.run makes all callbacks, and each connection has a
// writer and a reader. run waits until the goroutines of a connection have ended before it opens the next one.
//
// mu guards the fields in its group, and is never held while waiting. Callers wait for a new state on the channel c.changed,
// which the method signal closes and replaces. watches and lastZxid have no lock: they belong to the connection's reader while
// there is one, and to Client.run otherwise.
type Client struct {
	cfg       Config
	dispatch  *dispatcher
	slots     chan struct{} // one token per operation in flight; a channel, so that a wait can end with the connection
	listeners []func(Event)

	watches  watches
	lastZxid int64 // the newest transaction that the client has seen

	counts      counts      // for metrics
	readsSingly atomic.Bool // the server does not know the operation multiRead, so reads are sent one by one
	noAddWatch  atomic.Bool // the server has refused the operation addWatch

	mu           sync.Mutex
	changed      chan struct{}
	session      sessionInfo // the current session; its id is 0 if there is none
	conn         *conn       // nil while disconnected
	lastContact  time.Time   // when the latest request that ZooKeeper has responded to was sent
	timeoutTimer *time.Timer // runs while the client is disconnected, and sends the event TimedOut
	stopping     bool
	connectErr   error                   // why there is no connection
	attemptBegan time.Time               // when the current attempt to connect began; zero if there is none
	allRefuse    bool                    // all addresses have refused the latest attempts
	failStart    context.CancelCauseFunc // lets run end a waiting Start if ZooKeeper refuses the client; nil after Start

	cancel  context.CancelFunc
	stopped chan struct{} // closed when all goroutines have ended; nil before Start
}

// New validates cfg. It does not connect; Start does.
func New(cfg Config) (*Client, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	return &Client{
		cfg:      cfg,
		dispatch: newDispatcher(),
		slots:    make(chan struct{}, cfg.MaxInFlight),
		watches:  newWatches(),
		changed:  make(chan struct{}),
		session:  sessionInfo{timeout: cfg.SessionTimeout},
	}, nil
}

// OnSession adds a listener for session events. Call it before Start. Listeners are called
// one at a time: events in their order, and for each event the listeners in the order in
// which they were added. A listener must return at once, and must not wait for an operation
// of this client. The callbacks of watches must keep these two rules too.
func (c *Client) OnSession(listen func(Event)) { c.listeners = append(c.listeners, listen) }

// SessionID returns the current session, 0 between an expiry and the next connect.
func (c *Client) SessionID() ID {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.session.id
}

// SessionPassword returns the current session and its password. With them another process
// can close the session if this one dies; see CloseSession. Keep the password secret: it
// gives full control of the session.
func (c *Client) SessionPassword() (ID, []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.session.id, slices.Clone(c.session.password)
}

// SessionTimeout returns the timeout that the server granted, or the requested one before
// the first connect.
func (c *Client) SessionTimeout() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.session.timeout
}

// DisconnectedSince reports whether the client is disconnected. It also returns the time at which the last answered request was sent.
// It is possible that ZooKeeper has received nothing later. The server can therefore expire the session one session timeout after
// that time, but not earlier. Listeners get the event TimedOut at that point.
func (c *Client) DisconnectedSince() (since time.Time, disconnected bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastContact, c.conn == nil
}

func (c *Client) recordContact(sentAt time.Time) {
	c.mu.Lock()
	if sentAt.After(c.lastContact) {
		c.lastContact = sentAt
	}
	c.mu.Unlock()
}

// signal wakes all callers that wait for a change of state. The caller holds mu.
func (c *Client) signal() {
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *Client) notify(kind EventKind, id ID) {
	c.dispatch.put(func() {
		for _, listen := range c.listeners {
			listen(Event{kind, id})
		}
	})
}
