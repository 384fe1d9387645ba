package session

import (
	"errors"
	"syscall"
	"time"
)

// errSilent is the reason why ChangeServer ends a connection.
var errSilent = errors.New("the server does not respond to an urgent request")

// SilentFor reports whether ZooKeeper has responded to nothing that was sent within d. A server that refuses
// connections is not silent. The result means something only while a request waits.
func (c *Client) SilentFor(d time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.lastContact) >= d && !errors.Is(c.connectErr, syscall.ECONNREFUSED)
}

// ChangeServer ends the connection. The session and its operations continue on the next server. Without this
// call, the client waits for a silent server for two thirds of the session timeout.
func (c *Client) ChangeServer() {
	c.mu.Lock()
	cn := c.conn
	c.mu.Unlock()
	if cn != nil {
		cn.fail(errSilent)
	}
}
