package clienttable

import (
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/clientstatus"
)

// maxChanges is how often a connection may change its identity. Afterwards it stays with its application. Without this limit,
// a new client id in each request would take the table's lock each time, and push other closed applications out of the table.
const maxChanges = 8

// Connection has the counters of one connection. The zero value belongs to no application. Only the connection's reader calls
// the methods, unless their comments say otherwise. The struct must stay small, because even an idle connection has one.
type Connection struct {
	application    atomic.Pointer[application] // changes only under Table.mu
	previous, next *Connection                 // link the connections of one application; Table.mu guards them

	in, out, throttled atomic.Int64 // bytes received, bytes sent, and nanoseconds of throttling
	seen               atomic.Int64 // the time of the last request, in Unix seconds

	software, version string
	settled           bool   // see Settle
	changes           uint8  // how often the identity has changed
	hasDescribed      bool   // see HasDescribedGroup
	committedTo       uint32 // see HasCommittedTo
}

// CountRequest counts a request. arrived is in Unix nanoseconds.
func (c *Connection) CountRequest(bytes int, arrived int64) {
	c.in.Add(int64(bytes))
	stamp(&c.seen, arrived/int64(time.Second))
}

// CountResponse counts a response. Any goroutine may call it.
func (c *Connection) CountResponse(bytes int64) { c.out.Add(bytes) }

// CountThrottled counts a pause that a quota has caused. Any goroutine may call it.
func (c *Connection) CountThrottled(d time.Duration) { c.throttled.Add(int64(d)) }

// Now returns the time of the current request in Unix seconds.
func (c *Connection) Now() int64 { return c.seen.Load() }

// stamp stores a time in seconds. It writes only if the value changes, so that cores do not contend for the cache line.
func stamp(when *atomic.Int64, now int64) {
	if when.Load() != now {
		when.Store(now)
	}
}

// SetSoftware sets the name and version of the client's library for the next call of Identify.
func (c *Connection) SetSoftware(name, version string) {
	c.software = clientstatus.Cut(name)
	c.version = clientstatus.Cut(version)
}

// Software returns the name of the client's library, or "".
func (c *Connection) Software() string { return c.software }

// Identity returns the identity of the connection's application, or nil if it has none. Any goroutine may call it.
// The caller must not change the result.
func (c *Connection) Identity() *clientstatus.Identity {
	a := c.application.Load()
	if a == nil {
		return nil
	}
	return &a.identity
}

// Settle records that the client has finished introducing itself. Until then its identity is provisional: clients often send
// ApiVersions twice, and name their software only the second time. A provisional identity is not kept as a closed application.
func (c *Connection) Settle() { c.settled = true }

// Settled reports whether Settle was called.
func (c *Connection) Settled() bool { return c.settled }

// Identify makes a connection part of the application with this identity. The software in the identity is taken from
// SetSoftware.
func (t *Table) Identify(c *Connection, id clientstatus.Identity) {
	// The client chooses these texts, so Cut limits their length.
	id.User = clientstatus.Cut(id.User)
	id.ClientID = clientstatus.Cut(id.ClientID)
	id.Software = c.software
	id.Version = c.version
	old := c.application.Load()
	if old != nil && old.identity == id {
		return
	}
	// A connection that was taken for a broker's can turn out to be a client's. That change is allowed even beyond maxChanges.
	// Otherwise a client could hide among the brokers by using up its changes.
	unmasked := old != nil && old.identity.Broker && !id.Broker
	if c.changes >= maxChanges && !unmasked {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if old != nil {
		c.changes++
		// A settled connection leaves its counts with the old application. Any other connection takes them along, because its old
		// identity was only provisional.
		if c.settled {
			old.keepCounts(c, c.Now())
		}
		t.leave(c)
	}
	t.join(c, id)
}

// Close ends a connection. Its application stays in the table for some time.
func (t *Table) Close(c *Connection, now time.Time) {
	a := c.application.Load()
	if a == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	a.keepCounts(c, now.Unix())
	t.leave(c)
}
