package session

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// run keeps the client connected until ctx ends or the session is closed.
func (c *Client) run(ctx context.Context) {
	servers := newServerList(c.cfg)
	defer c.disconnected(ErrStopped)
	for ctx.Err() == nil {
		c.beginAttempt()
		server, timeout := servers.next(ctx, c.SessionTimeout())
		cn, err := c.connect(ctx, server, timeout)
		servers.recordResult(err)
		c.endAttempt(servers.allRefuse())
		switch {
		case err == nil:
			reason := c.runConnection(ctx, cn, server)
			if reason == errClosed { // the client itself has closed the session
				c.endSession()
				return
			}
			if cn.responded { // a server that accepts connections but never responds must not reset the back-off
				servers.succeeded()
			}
			servers.pause(ctx)
		case errors.Is(err, errSessionExpired):
			servers.succeeded()
			id, stopping := c.endSession()
			if stopping {
				return // the client has closed the session itself, and only the response to that was lost
			}
			c.notifyExpired(ctx, id)
		case ctx.Err() == nil:
			c.cfg.Logger.Debug("zookeeper connect failed", "server", server.String(), "err", err)
			c.connectFailed(fmt.Errorf("%v: %w", server, err))
			servers.pause(ctx)
		}
	}
}

// connectFailed records why there is no connection. If the authentication was refused while Start is still waiting, it makes
// Start fail. Later refusals are logged, but only the first of a series.
func (c *Client) connectFailed(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	refused := errors.Is(err, ErrAuthFailed)
	refusedBefore := errors.Is(c.connectErr, ErrAuthFailed)
	c.connectErr = err
	if !refused {
		return
	}
	c.counts.refused.Inc()
	if c.failStart != nil {
		c.failStart(err)
	} else if !refusedBefore {
		c.cfg.Logger.Warn("zookeeper no longer accepts the credentials; the client keeps trying", "err", err)
	}
}

// connect connects to one address, opens or resumes the session, and authenticates. A server forgets the watches of a lost
// connection, so connect queues requests that set them again, ahead of any other request.
func (c *Client) connect(ctx context.Context, server target, timeout time.Duration) (*conn, error) {
	c.mu.Lock()
	session := c.session
	c.mu.Unlock()
	attempt, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	asked := session
	asked.timeout = c.cfg.SessionTimeout // ask for the configured timeout, whatever a server has granted before
	sentAt := time.Now()
	nc, in, granted, err := c.cfg.open(attempt, server, asked, c.lastZxid)
	if err != nil {
		return nil, err
	}
	cn := &conn{
		client:  c,
		session: granted.id,
		net:     nc,
		in:      in,
		timeout: granted.timeout,
		wake:    make(chan struct{}, 1),
		dead:    make(chan struct{}),
	}
	for _, r := range c.watches.rearm(c.lastZxid) {
		cn.out = zkproto.AppendRequest(cn.out, zkproto.RequestHeader{XID: zkproto.XIDSetWatches, Op: zkproto.OpSetWatches}, &r)
	}
	c.mu.Lock()
	c.session = granted
	c.mu.Unlock()
	c.recordContact(sentAt)
	return cn, nil
}

// runConnection lets operations use a connection until it is lost. It returns the reason.
func (c *Client) runConnection(ctx context.Context, cn *conn, server target) error {
	c.cfg.Logger.Info("connected to zookeeper", "server", server.String(), "session", cn.session, "timeout", cn.timeout)
	c.counts.connected.Inc()
	c.notify(Connected, cn.session)
	cn.start()
	async.Signal(cn.wake) // makes the writer send the requests that connect has queued
	c.mu.Lock()
	c.stopTimeoutTimer()
	c.conn = cn
	c.connectErr = nil
	c.signal()
	c.mu.Unlock()

	select {
	case <-cn.dead:
	case <-ctx.Done():
		cn.fail(ErrStopped)
	}
	cn.goroutines.Wait()
	c.disconnected(cn.err)
	return cn.err
}

// disconnected removes a connection whose goroutines have ended. Unless the client is stopping, it tells the listeners, and
// starts a timer for the moment at which the session may expire: one session timeout after the last contact.
func (c *Client) disconnected(why error) {
	c.mu.Lock()
	cn := c.conn
	c.conn = nil
	stopping := c.stopping
	lost := cn != nil && !stopping // cn is nil if run ends while there is no connection
	if lost {
		c.connectErr = why
		c.timeoutTimer = time.AfterFunc(time.Until(c.lastContact.Add(cn.timeout)), func() { c.notifyTimedOut(cn.session) })
	} else {
		c.stopTimeoutTimer()
	}
	c.signal()
	c.mu.Unlock()
	if lost {
		c.cfg.Logger.Warn("lost the connection to zookeeper", "session", cn.session, "err", why)
		c.counts.disconnected.Inc()
		c.notify(Disconnected, cn.session)
	}
}

// stopTimeoutTimer cancels the event TimedOut. The caller holds mu.
func (c *Client) stopTimeoutTimer() {
	if c.timeoutTimer != nil {
		c.timeoutTimer.Stop()
		c.timeoutTimer = nil
	}
}

// notifyTimedOut sends TimedOut to the listeners, unless the client has connected again in
// the meantime.
func (c *Client) notifyTimedOut(id ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	stillDisconnected := c.conn == nil && c.session.id == id && c.timeoutTimer != nil
	// The time is checked too, because this call may come from the timer of an earlier disconnection.
	if !stillDisconnected || time.Since(c.lastContact) < c.session.timeout {
		return
	}
	c.timeoutTimer = nil
	c.cfg.Logger.Warn("no response from zookeeper for the session timeout: the session may have expired", "session", id)
	c.notify(TimedOut, id)
}

// endSession removes the current session, which has expired or was closed. Its operations
// fail, and its watches are removed. It returns the session's id, and whether the client is
// being stopped.
func (c *Client) endSession() (old ID, stopping bool) {
	c.watches = newWatches()
	c.lastZxid = 0
	c.mu.Lock()
	defer c.mu.Unlock()
	old = c.session.id
	c.session = sessionInfo{timeout: c.cfg.SessionTimeout}
	c.stopTimeoutTimer()
	c.signal()
	return old, c.stopping
}

// notifyExpired tells the listeners that a session has expired, and waits until all have
// returned.
func (c *Client) notifyExpired(ctx context.Context, old ID) {
	c.cfg.Logger.Warn("the zookeeper session has expired", "session", old)
	c.counts.expired.Inc()
	c.notify(Expired, old)
	// The dispatcher runs callbacks in order, so this one runs after those of the listeners.
	notified := make(chan struct{})
	c.dispatch.put(func() { close(notified) })
	async.Wait(ctx, notified)
}
