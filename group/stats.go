package group

import (
	"sync/atomic"
	"time"
)

// counters count what has happened since New.
type counters struct {
	commits            atomic.Uint64
	expired            atomic.Uint64
	consumerRebalances atomic.Uint64 // raised epochs of consumer groups
}

// Stats are the figures of a coordinator, for metrics.
type Stats struct {
	Groups  map[State]int // the number of groups in each state
	Offsets int           // committed offsets
	Bytes   int           // what the groups take in memory, about
	// Since New: offsets in commits, expired offsets, loaded partitions, and the time that
	// loading took.
	Commits, Expired, Loads  uint64
	LoadTime, LongestLoading time.Duration
}

// Stats returns the present figures.
func (c *Coordinator) Stats() Stats {
	s := Stats{
		Groups:  map[State]int{},
		Bytes:   c.groups.Usage().Bytes,
		Commits: c.stats.commits.Load(),
		Expired: c.stats.expired.Load(),
	}
	s.Loads, s.LoadTime, s.LongestLoading = c.groups.LoadTimes()
	for e := range c.groups.Entries() {
		g := e.Lock()
		s.Groups[g.status().state]++
		s.Offsets += g.offsets.committed.len()
		e.Unlock()
	}
	return s
}
