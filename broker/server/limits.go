package server

import (
	"cmp"
	"math"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Limits bound the number of connections. They can change while the server runs. A negative limit allows no connection.
// Note that 0 means "no limit" in the two int fields, but "no connection" in the two maps.
//
// Config.OverflowConnections allows a few connections of brokers beyond these limits, unless the limit for their address forbids every
// connection.
type Limits struct {
	// MaxConnections bounds all client connections together; 0 means no limit. At the limit, new connections wait in the kernel's queue.
	//
	// As in Kafka, the inter-broker listener still accepts connections at the limit, if clients have another listener. For each
	// such connection, the server closes the client connection that has been idle longest.
	MaxConnections int
	// MaxPerListener bounds the connections of listeners, by name. An entry of 0 allows none. At the limit, new connections
	// wait in the kernel's queue.
	MaxPerListener map[string]int
	// MaxPerIP bounds the connections from one address; 0 means no limit. MaxPerIPOverrides replaces it for particular
	// addresses, and there 0 allows none. Connections above the limit are closed right after they are accepted.
	MaxPerIP          int
	MaxPerIPOverrides map[string]int
}

const tooManyFromAddress = "too many connections from this address"

// maxFrom returns how many connections an address may have.
func (l *Limits) maxFrom(host string) int {
	if limit, special := l.MaxPerIPOverrides[host]; special {
		return limit
	}
	return cmp.Or(l.MaxPerIP, math.MaxInt)
}

// connSet has the open connections and applies the limits. It is safe for concurrent use. A listener's goroutine calls waitRoom before
// it accepts a connection, and admit afterwards.
//
// With Config.OverflowConnections, the inter-broker listener does not wait. It calls addUncounted at once, and admit when there is room.
type connSet struct {
	mu                sync.Mutex
	room              sync.Cond // signals that a connection has ended, the limits have changed, or closed is set
	limits            Limits
	conns             map[*conn]connEntry
	perIP             map[string]int   // number of open connections by address
	perListener       map[string]int   // number of open connections by listener name
	accepted          map[string]int64 // number of all connections so far, by listener name
	numCounted        int              // number of connections that count for the limits
	hasClientListener atomic.Bool      // more than one listener is not Internal, so clients need not use the inter-broker one
	total             atomic.Int64     // len(conns), for readers that do not hold mu
	closed            bool

	removed chan struct{} // is signalled when a connection ends; Server.Drain waits on it
}

type connEntry struct {
	isCounted bool // the connection counts for the limits
	isEvicted bool // the connection is being closed to make room; it stays in the set until its reader removes it
}

func newConnSet(l Limits, listeners []*Listener) *connSet {
	s := &connSet{
		limits:      l,
		conns:       map[*conn]connEntry{},
		perIP:       map[string]int{},
		perListener: map[string]int{},
		accepted:    map[string]int64{},
		removed:     make(chan struct{}, 1),
	}
	s.room.L = &s.mu
	s.setListeners(listeners)
	return s
}

func (s *connSet) setListeners(all []*Listener) {
	external := 0
	for _, l := range all {
		if !l.Internal {
			external++
		}
	}
	s.hasClientListener.Store(external > 1)
}

// wake makes the accepting goroutines check again whether there is room, or their listener was removed.
func (s *connSet) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.room.Broadcast()
}

func (s *connSet) setLimits(l Limits) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limits = l
	s.room.Broadcast()
}

// waitRoom waits until the listener may accept another connection. It returns false if the set is
// closed, or the listener was removed.
func (s *connSet) waitRoom(l *Listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.closed && !l.isRemoved() {
		if l.Internal || !s.fullFor(l) {
			break
		}
		s.room.Wait()
	}
	return !s.closed && !l.isRemoved()
}

func (s *connSet) hasRoom(l *Listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.fullFor(l)
}

// locksOut reports whether an address may have no connection at all. Operators use that to admit only some addresses.
func (s *connSet) locksOut(host string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.limits.maxFrom(host) <= 0
}

// fullFor reports whether a new connection of the listener has to wait. The caller holds mu.
func (s *connSet) fullFor(l *Listener) bool {
	return s.listenerFull(l) || (s.full() && !s.mayEvictOthers(l))
}

// mayEvictOthers reports whether a new connection of the listener takes the place of a client's connection when MaxConnections
// is reached. That is true for the inter-broker listener, if clients have another listener.
func (s *connSet) mayEvictOthers(l *Listener) bool {
	return l.InterBroker && s.hasClientListener.Load()
}

func (s *connSet) full() bool {
	return s.limits.MaxConnections != 0 && s.numCounted >= s.limits.MaxConnections
}

func (s *connSet) listenerFull(l *Listener) bool {
	limit, limited := s.limits.MaxPerListener[l.Name]
	return limited && s.perListener[l.Name] >= limit
}

// addUncounted adds a connection beyond the limits (see Config.OverflowConnections). It counts for no limit, unless admit is
// called for it later. addUncounted returns false if the set is closed.
func (s *connSet) addUncounted(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.put(c, connEntry{isCounted: false})
	}
	return !s.closed
}

// put adds a connection to conns. The caller holds mu.
func (s *connSet) put(c *conn, entry connEntry) {
	s.conns[c] = entry
	s.total.Store(int64(len(s.conns)))
}

// admit counts an accepted connection against the limits. If it refuses the connection, it returns the reason as refusal. If another
// connection must make room, admit returns it as evict, and the caller closes it.
func (s *connSet) admit(c *conn) (evict *conn, refusal string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, "the broker stops"
	}
	if c.listener.Internal {
		s.put(c, connEntry{isCounted: false})
		return nil, ""
	}
	if s.perIP[c.peer.host] >= s.limits.maxFrom(c.peer.host) {
		return nil, tooManyFromAddress
	}
	if s.full() && s.mayEvictOthers(c.listener) {
		evict = s.idlest()
	}
	if evict != nil {
		entry := s.conns[evict]
		entry.isEvicted = true
		s.conns[evict] = entry
	}
	s.put(c, connEntry{isCounted: true})
	s.perIP[c.peer.host]++
	s.perListener[c.listener.Name]++
	s.accepted[c.listener.Name]++
	s.numCounted++
	return evict, ""
}

// idlest returns the client connection that has been idle longest, among those that are not yet evicted.
func (s *connSet) idlest() (victim *conn) {
	for c, entry := range s.conns {
		if c.listener.Internal || c.listener.InterBroker || entry.isEvicted {
			continue
		}
		if victim == nil || c.lastActive.Load() < victim.lastActive.Load() {
			victim = c
		}
	}
	return victim
}

func (s *connSet) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	entry := s.conns[c]
	delete(s.conns, c)
	s.total.Add(-1)
	if entry.isCounted {
		s.numCounted--
		s.perListener[c.listener.Name]--
		s.perIP[c.peer.host]--
		if s.perIP[c.peer.host] == 0 {
			delete(s.perIP, c.peer.host)
		}
		s.room.Broadcast()
	}
	async.Signal(s.removed)
}

func (s *connSet) all() []*conn { return s.matching(func(*conn) bool { return true }) }

// external returns all connections but those of the broker to itself.
func (s *connSet) external() []*conn {
	return s.matching(func(c *conn) bool { return !c.listener.Internal })
}

// matching returns the connections for which keep returns true.
func (s *connSet) matching(keep func(*conn) bool) []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]*conn, 0, len(s.conns))
	for c := range s.conns {
		if keep(c) {
			list = append(list, c)
		}
	}
	return list
}

// close ends the wait of all acceptors, and refuses later connections.
func (s *connSet) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.room.Broadcast()
}
