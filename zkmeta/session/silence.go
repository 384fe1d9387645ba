package session

import (
	"errors"
	"time"
)

var errSilent = errors.New("the server does not respond to an urgent request")

// refusedError means that the address of a ZooKeeper server has refused a connection. ECONNREFUSED alone does not show that, because
// an attempt may also connect to Kerberos's KDC.
type refusedError struct{ error }

func (e refusedError) Unwrap() error { return e.error }

// SilentFor reports whether ZooKeeper has answered no request that was sent within the last d. An idle client sends few requests, so
// the result means something only while a request waits.
//
// If all addresses refuse connections, ZooKeeper is down, which is not silence. Some refusals are not enough, because other clients may
// still reach another server. The refusals no longer count once the next attempt to connect has waited for d: the network may have
// failed, and the servers may have started since.
func (c *Client) SilentFor(d time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	attemptHangs := !c.attemptBegan.IsZero() && time.Since(c.attemptBegan) >= d
	isDown := c.allRefuse && !attemptHangs
	return time.Since(c.lastContact) >= d && !isDown
}

func (c *Client) beginAttempt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.attemptBegan = time.Now()
}

func (c *Client) endAttempt(allRefuse bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.attemptBegan = time.Time{}
	c.allRefuse = allRefuse
}

// ChangeServer ends the connection. The session and its operations continue on the next server. It is for a caller that cannot wait
// until the client gives up a silent server by itself, which takes two thirds of the session timeout.
func (c *Client) ChangeServer() {
	c.mu.Lock()
	cn := c.conn
	c.mu.Unlock()
	if cn != nil {
		cn.fail(errSilent)
	}
}
