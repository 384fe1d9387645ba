// Package clienttable knows which applications use this broker. Package clientstatus defines an application and its identity. An
// application is "open" while it has a connection. After that it is "closed", and stays in the table for some time, so that the
// report for operators also shows recent clients. A connection moves to another application when its identity changes.
//
// # Cost
//
// A request adds to the counters of its own connection, and looks up its topics without a lock. It allocates nothing,
// and reads no clock. Only a new connection, a new identity and a new topic take the table's lock.
//
// # Memory
//
// There is at most one open application for each connection, and its strings have a limited length. maxTopics and
// maxOpenTopics limit the number of topics. maxClosedBytes limits the memory of the closed applications. The report says if
// a limit has left something out.
package clienttable

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/clientstatus"
)

const (
	maxTopics     = 2000   // the most topics of one application
	maxOpenTopics = 50_000 // the most topics of all applications with connections together

	// keepSeconds is how long the table remembers a closed application, or the use of a topic.
	keepSeconds = int64(clientstatus.Keep / time.Second)
	// expirySeconds is the least time between two runs of Expire. The delay does not show, because reports skip what is too old.
	expirySeconds = 600
)

// Table has the applications. It is safe for concurrent use. Its times are Unix seconds.
type Table struct {
	topicExists func(string) bool
	started     int64
	openTopics  atomic.Int64 // the number of topics of the applications with connections; changes only under mu

	mu      sync.Mutex
	all     map[clientstatus.Identity]*application
	closed  closedApplications
	expired int64 // when Expire last did its work
}

// New returns an empty table. It keeps only the topics for which topicExists is true. That function must not wait.
func New(topicExists func(string) bool, now time.Time) *Table {
	return &Table{topicExists: topicExists, started: now.Unix(), expired: now.Unix(), all: map[clientstatus.Identity]*application{}}
}

// Len returns the number of applications.
func (t *Table) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.all)
}

// join adds a connection to the application with this identity. The caller holds mu.
func (t *Table) join(c *Connection, id clientstatus.Identity) {
	a := t.all[id]
	if a == nil {
		id.User = strings.Clone(id.User) // the name may be a substring of a long token, which must not be kept alive
		a = &application{table: t, identity: id}
		t.all[id] = a
	} else if !a.isOpen() {
		t.closed.remove(a)
		t.openTopics.Add(a.topicCount.Load())
	}
	a.link(c)
	c.application.Store(a)
	// Use the application's strings, so that all its connections share one copy.
	c.software = a.identity.Software
	c.version = a.identity.Version
}

// leave takes a connection out of its application. An application without connections becomes closed. The caller holds mu.
func (t *Table) leave(c *Connection) {
	a := c.application.Swap(nil)
	a.unlink(c)
	if a.isOpen() {
		return
	}
	t.openTopics.Add(-a.topicCount.Load())
	// A new connection has a provisional identity until its client has introduced itself. It then moves to its real application, and
	// takes its counts along. Only a connection that leaves its counts behind sets lastCloseAt. If none has, there is nothing to report.
	if wasOnlyProvisional := a.lastCloseAt == 0; wasOnlyProvisional {
		delete(t.all, a.identity)
		return
	}
	t.closed.add(a)
	for t.closed.bytes > maxClosedBytes {
		evicted := t.closed.evict()
		delete(t.all, evicted.identity)
	}
}

// Expire frees the applications and topics that are too old. Frequent calls are cheap, because it works only every expirySeconds.
func (t *Table) Expire(at time.Time) {
	now := at.Unix()
	t.mu.Lock()
	defer t.mu.Unlock()
	clockWentBack := now < t.expired // do not wait until the clock has caught up, which may take long
	if !clockWentBack && now < t.expired+expirySeconds {
		return
	}
	t.expired = now
	for id, a := range t.all {
		if a.isExpired(now) {
			t.closed.remove(a)
			delete(t.all, id)
			continue
		}
		a.expireTopics(now)
	}
}
