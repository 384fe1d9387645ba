package clienttable

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/clientstatus"
)

// application is an entry of the Table.
type application struct {
	table    *Table
	identity clientstatus.Identity

	// Requests use these without a lock.
	topics         sync.Map      // of *topicUse, by name; entries come and go only under Table.mu
	topicCount     atomic.Int64  // changes only under Table.mu
	topicOmittedAt atomic.Int64  // when a topic was last left out because of a limit
	oldRequests    atomic.Uint64 // a bit set of the request versions that it has used and Kafka 4.0 has removed; see oldBit

	// Table.mu guards these.
	first        *Connection // the head of the list of its open connections
	closedCounts counts      // the sums of the connections that have left
	lastCloseAt  int64       // when the last connection left, as recorded by keepCounts; 0 if none has
	cost         int         // the bytes that it counts toward maxClosedBytes while it is closed
}

// counts are the bytes received and sent, and the throttle time, summed over connections.
type counts struct {
	in, out   int64
	throttled time.Duration
}

// isOpen reports whether the application has a connection. The caller holds Table.mu.
func (a *application) isOpen() bool { return a.first != nil }

// link adds a connection to the application's list. The caller holds Table.mu.
func (a *application) link(c *Connection) {
	if a.first != nil {
		a.first.previous = c
	}
	c.next = a.first
	a.first = c
}

// unlink removes a connection from the application's list. The caller holds Table.mu.
func (a *application) unlink(c *Connection) {
	if c.previous == nil {
		a.first = c.next
	} else {
		c.previous.next = c.next
	}
	if c.next != nil {
		c.next.previous = c.previous
	}
	c.previous = nil
	c.next = nil
}

// keepCounts moves the counts of a connection to its application, before it leaves. The caller holds Table.mu.
func (a *application) keepCounts(c *Connection, now int64) {
	a.closedCounts.in += c.in.Swap(0)
	a.closedCounts.out += c.out.Swap(0)
	a.closedCounts.throttled += time.Duration(c.throttled.Swap(0))
	a.lastCloseAt = max(a.lastCloseAt, now)
}

// isExpired reports whether the application has had no connection for too long. The caller holds Table.mu.
func (a *application) isExpired(now int64) bool {
	return !a.isOpen() && !isRecent(a.lastCloseAt, now)
}

// isRecent reports whether a time is set, and is at most keepSeconds ago.
func isRecent(when, now int64) bool { return when != 0 && now-when <= keepSeconds }
