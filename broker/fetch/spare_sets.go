package fetch

import (
	"context"
	"sync"

	"github.com/gracchus-mq/gracchus/security/acl"
)

const (
	// maxSpareCost bounds all spare sets together, in partitions. Each takes some 250 bytes.
	maxSpareCost = 40_000
	// emptySetCost is the memory of a set without partitions, in the same unit.
	emptySetCost = 5
)

// spareSets keeps the set of each connection's last fetch without a session. Such a consumer mostly
// names the same partitions again. Its next fetch then need not look them up and watch them anew.
//
// It is safe for concurrent use.
type spareSets struct {
	mu sync.Mutex
	// byConnection has an entry until the connection ends. It is nil while a fetch uses the set.
	byConnection map[context.Context]*set
	cost         int
}

func spareCost(s *set) int { return emptySetCost + cap(s.entries) }

// take returns the connection's set with the offsets of req. It returns nil unless the set has exactly
// the partitions of req.
func (sp *spareSets) take(connection context.Context, req *Request) *set {
	sp.mu.Lock()
	s := sp.remove(connection)
	sp.mu.Unlock()
	if s != nil && !s.renew(req) {
		s.close()
		return nil
	}
	return s
}

// keep keeps a set for the connection's next fetch. If it returns false, the caller closes the set.
func (sp *spareSets) keep(connection context.Context, s *set) bool {
	if !s.reusable() {
		return false
	}
	sp.mu.Lock()
	defer sp.mu.Unlock()
	other, known := sp.byConnection[connection]
	if other != nil || sp.cost+spareCost(s) > maxSpareCost {
		return false
	}
	if !known {
		context.AfterFunc(connection, func() { sp.forget(connection) })
	}
	s.subject = acl.Subject{} // an idle connection must not keep old ACLs
	sp.byConnection[connection] = s
	sp.cost += spareCost(s)
	return true
}

// forget closes the set of a connection that has ended.
func (sp *spareSets) forget(connection context.Context) {
	sp.mu.Lock()
	s := sp.remove(connection)
	delete(sp.byConnection, connection)
	sp.mu.Unlock()
	if s != nil {
		s.close()
	}
}

// remove removes and returns the set of a connection, or nil. The caller holds mu.
func (sp *spareSets) remove(connection context.Context) *set {
	s := sp.byConnection[connection]
	if s != nil {
		sp.byConnection[connection] = nil
		sp.cost -= spareCost(s)
	}
	return s
}

// reusable reports whether the last read of each partition has succeeded without tiered storage.
func (s *set) reusable() bool {
	for i := range s.entries {
		if s.entries[i].partition == nil {
			return false
		}
	}
	return s.pending == nil
}

// renew prepares the set for a request that names the same partitions in the same order, and may
// read them. For any other request it returns false, and the set is of no further use.
func (s *set) renew(req *Request) bool {
	if s.byID != req.ByID || len(s.entries) != len(req.Partitions) {
		return false
	}
	s.subject = req.Subject
	var allowed *topic
	for i := range s.entries {
		e, p := &s.entries[i], &req.Partitions[i]
		if e.key() != p.Key || e.topic != allowed && !s.mayRead(p.Topic) {
			return false
		}
		allowed = e.topic
		e.data, e.fresh = p.PartitionData, true
	}
	return true
}
