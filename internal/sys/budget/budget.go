// Package budget counts what many goroutines use of a limited resource, usually memory.
//
// A budget is a limit on such a resource, such as the memory for requests. A shortage means that work has waited or was
// refused, because a budget was full.
//
// [Slots] limits how many goroutines do something at a time. [Weighted] makes callers wait for bytes, and [Memory] refuses those
// that do not fit. [Rate] limits bytes per second.
package budget

import "sync/atomic"

// Counter counts usage against a limit. It never waits: callers refuse the work that does not fit.
// It is safe for concurrent use.
type Counter struct {
	// Limit must be set before the counter is shared.
	Limit int64
	used  atomic.Int64
}

// Add counts n more, even above the limit. A negative n releases usage. It returns the new usage.
func (c *Counter) Add(n int64) int64 { return c.used.Add(n) }

// TryAdd counts n more if the sum is within the limit, and reports whether it did. It adds n first, and
// subtracts it again if the sum is too high. In that moment, a concurrent call that would fit may be refused too.
func (c *Counter) TryAdd(n int64) bool {
	if c.used.Add(n) > c.Limit {
		c.used.Add(-n)
		return false
	}
	return true
}

// Used returns the current usage.
func (c *Counter) Used() int64 { return c.used.Load() }

// Left returns by how much the usage may grow. It is negative above the limit.
func (c *Counter) Left() int64 { return c.Limit - c.used.Load() }
