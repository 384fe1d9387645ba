package replica

import "cmp"

// Sizes are the limits of replication that depend on the host's cores and memory. The zero value fits a small host.
type Sizes struct {
	// Fetchers returns the default of num.replica.fetchers, given the number of other brokers in the cluster.
	Fetchers func(others int) int
	// ResponseBytes is the memory for the fetch responses of all fetchers together. 0 means no limit.
	ResponseBytes int64
	// TransferSteps paces a replica that catches up or moves to another disk. Such a replica transfers its log piece by piece, and
	// pauses after this many pieces, to leave processor time to producers.
	TransferSteps int
	// Workers is how many partitions become leader or follower in parallel. It is also how many logs one fetcher syncs to
	// disk in parallel.
	Workers int
}

// withDefaults fills the unset fields with the values for a small host.
func (s Sizes) withDefaults() Sizes {
	if s.Fetchers == nil {
		s.Fetchers = func(int) int { return 1 }
	}
	s.TransferSteps = max(s.TransferSteps, 1)
	s.Workers = cmp.Or(s.Workers, 4)
	return s
}
