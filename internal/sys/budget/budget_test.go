package budget

import (
	"sync"
	"sync/atomic"
	"testing"
)

func TestCounter(t *testing.T) {
	c := Counter{Limit: 10}
	check := func(used, left int64, exceeded bool) {
		t.Helper()
		if c.Used() != used || c.Left() != left || c.Exceeded() != exceeded {
			t.Fatalf("used %d, left %d, exceeded %v; want %d, %d, %v", c.Used(), c.Left(), c.Exceeded(), used, left, exceeded)
		}
	}
	if !c.TryAdd(4) || c.TryAdd(7) {
		t.Fatal("4 must fit, and 7 more must not")
	}
	check(4, 6, false)
	if !c.TryAdd(6) {
		t.Fatal("the usage may reach the limit")
	}
	check(10, 0, false)
	c.Add(1)
	check(11, -1, true)
	c.Add(-11)
	check(0, 10, false)
}

func TestConcurrentCallsStayWithinTheLimit(t *testing.T) {
	c := Counter{Limit: 1000}
	var granted atomic.Int64
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for range 500 {
				if c.TryAdd(1) {
					granted.Add(1)
				}
			}
		})
	}
	wg.Wait()
	if granted.Load() != c.Limit || c.Used() != c.Limit {
		t.Fatalf("granted %d and counted %d of %d", granted.Load(), c.Used(), c.Limit)
	}
}
