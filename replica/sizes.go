package replica

import "cmp"

// Sizes are the figures of replication that follow the machine. The zero value fits a small one.
type Sizes struct {
	// Fetchers returns the default of num.replica.fetchers in a cluster with so many other brokers.
	Fetchers func(others int) int
	// ResponseBytes is shared by the responses of all fetchers. 0 means no limit.
	ResponseBytes int64
	// CopySteps is how many steps the copy of a backlog takes for one pause.
	CopySteps int
	// Workers is how many partitions change their role at a time, or are synced for one fetcher.
	Workers int
}

// orSmall replaces missing figures.
func (s Sizes) orSmall() Sizes {
	if s.Fetchers == nil {
		s.Fetchers = func(int) int { return 1 }
	}
	s.CopySteps = max(s.CopySteps, 1)
	s.Workers = cmp.Or(s.Workers, 4)
	return s
}
