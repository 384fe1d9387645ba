package group

// Stats are the figures of a coordinator that tests check.
type Stats struct {
	Groups  map[State]int // the number of groups in each state
	Offsets int           // committed offsets
	Bytes   int           // what the groups take in memory, about
}

// Stats returns the present figures.
func (c *Coordinator) Stats() Stats {
	s := Stats{
		Groups: map[State]int{},
		Bytes:  c.groups.Usage().Bytes,
	}
	for e := range c.groups.Entries() {
		g := e.Lock()
		s.Groups[g.status().state]++
		s.Offsets += g.offsets.committed.len()
		e.Unlock()
	}
	return s
}
