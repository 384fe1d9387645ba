package budget

import (
	"sync/atomic"
	"time"
)

// Usage describes one budget at one moment. The metrics and the command gracchus doctor show the usage.
type Usage struct {
	Name  string // the value of the metrics' label, such as "client_requests"
	Limit int64
	Used  int64
	Full  int64 // how often work has waited or was refused since the start, because the budget was full
	// Waited is the total time of these waits. gracchus doctor uses it to tell a real shortage from the short waits of a busy
	// broker.
	Waited time.Duration
}

// Add adds the numbers of another usage, for a budget that has several parts.
func (u *Usage) Add(part Usage) {
	u.Limit += part.Limit
	u.Used += part.Used
	u.Full += part.Full
	u.Waited += part.Waited
}

// Merge combines the usages of two independent budgets that are reported under one name. It adds up Full and Waited. Limit and
// Used each become the higher of the two values.
func (u *Usage) Merge(other Usage) {
	u.Limit = max(u.Limit, other.Limit)
	u.Used = max(u.Used, other.Used)
	u.Full += other.Full
	u.Waited += other.Waited
}

// Shortages counts how often a budget was full. The zero value is ready, and safe for concurrent use.
type Shortages struct {
	count, waited atomic.Int64
}

// CountRefusal counts work that did not get its part of the budget.
func (s *Shortages) CountRefusal() { s.count.Add(1) }

// CountWait counts work that has waited for its part of the budget, whether it then got it or not.
func (s *Shortages) CountWait(d time.Duration) {
	s.waited.Add(int64(d))
	s.count.Add(1)
}

// Usage returns the usage of the budget that had these shortages.
func (s *Shortages) Usage(name string, limit, used int64) Usage {
	return Usage{Name: name, Limit: limit, Used: used, Full: s.count.Load(), Waited: time.Duration(s.waited.Load())}
}
