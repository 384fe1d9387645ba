package metrics

import "sync/atomic"

// Counter is a number that only grows. Its zero value is ready for use. To count costs one atomic
// add.
type Counter struct{ n atomic.Int64 }

// Inc adds one.
func (c *Counter) Inc() { c.n.Add(1) }

// Add adds n, which must not be negative.
func (c *Counter) Add(n int64) { c.n.Add(n) }

// Value returns the sum so far.
func (c *Counter) Value() int64 { return c.n.Load() }
