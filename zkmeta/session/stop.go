package session

import (
	"context"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// Stop closes the session, so that its ephemeral nodes are deleted at once, and returns
// when all goroutines of the client have ended. While disconnected, it waits for a
// connection for at most a third of the session timeout. If the session cannot be closed by
// then, or before ctx ends, Stop returns an error, and ZooKeeper expires the session after
// its timeout. Pending and later operations fail with ErrStopped. After Stop has returned,
// no listener or watch is called.
func (c *Client) Stop(ctx context.Context) error {
	if c.stopped == nil {
		return nil
	}
	c.mu.Lock()
	c.stopping = true
	timeout := c.session.timeout
	c.signal()
	c.mu.Unlock()
	ctx, done := context.WithTimeout(ctx, timeout/3)
	defer done()
	err := c.closeSession(ctx)
	c.shutdown()
	if err != nil {
		return fmt.Errorf("close the zookeeper session: %w", err)
	}
	return nil
}

// closeSession waits for a connection and closes the session on it. If that connection breaks, it tries again on the next one.
func (c *Client) closeSession(ctx context.Context) error {
	for {
		c.mu.Lock()
		cn := c.conn
		id := c.session.id
		changed := c.changed
		c.mu.Unlock()
		if id == 0 {
			return nil
		}
		if cn != nil {
			err := cn.requestClose(ctx)
			if !errors.Is(err, errConnection) {
				return err
			}
		}
		// There is no connection, or it is dead. Wait for a change: a dead connection is soon removed from c.conn.
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-c.stopped:
			if c.SessionID() == 0 { // the session was closed just before the client ended
				return nil
			}
			return ErrStopped
		}
	}
}

// requestClose asks ZooKeeper to close the session, and waits for the response. It returns errConnection if the connection is dead.
func (cn *conn) requestClose(ctx context.Context) error {
	request := &call{op: &Op{kind: zkproto.OpCloseSession}, body: &zkproto.Empty{}}
	releaseNothing := func() {} // this request does not count towards Config.MaxInFlight
	g := newGroup([]*call{request}, releaseNothing)
	if sent := cn.send(g); !sent {
		return errConnection
	}
	if err := async.Wait(ctx, g.done); err != nil {
		return err
	}
	return request.result.Err
}

func (c *Client) shutdown() {
	c.mu.Lock()
	c.stopping = true
	c.signal()
	c.mu.Unlock()
	c.cancel()
	<-c.stopped
}
