package txn

// Stats are the figures of a coordinator that tests check.
type Stats struct {
	Bytes             int // what the ids take in memory, about
	Waiting           int // requests that wait for a transition
	PendingCompletion int // transactions whose markers are being written
	// Since New: loaded partitions, and transactions that were aborted
	// because they took too long.
	Loads, TimedOut uint64
}

// Stats returns the present figures.
func (c *Coordinator) Stats() Stats {
	usage := c.ids.Usage()
	s := Stats{Bytes: usage.Bytes, Waiting: usage.Requests, PendingCompletion: c.markers.count(), TimedOut: c.timedOut.Load()}
	s.Loads = c.ids.Loads()
	return s
}

func (m *markerSender) count() (n int) {
	for range m.pending.Range {
		n++
	}
	return n
}
