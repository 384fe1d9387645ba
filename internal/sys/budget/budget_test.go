package budget

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestCounter(t *testing.T) {
	c := Counter{Limit: 10}
	check := func(used, left int64) {
		t.Helper()
		if c.Used() != used || c.Left() != left {
			t.Fatalf("used %d, left %d; want %d, %d", c.Used(), c.Left(), used, left)
		}
	}
	if !c.TryAdd(4) || c.TryAdd(7) {
		t.Fatal("4 must fit, and 7 more must not")
	}
	check(4, 6)
	if !c.TryAdd(6) {
		t.Fatal("the usage may reach the limit")
	}
	check(10, 0)
	c.Add(1)
	check(11, -1)
	c.Add(-11)
	check(0, 10)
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

func TestWeightedServesInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWeighted(10)
		w.TryAcquire(6)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		go w.Acquire(ctx, 100)
		synctest.Wait()
		got, err := w.Acquire(t.Context(), 4) // it fits, but must wait until the large request gives up
		synctest.Wait()
		if u := w.Usage("w"); got != 4 || err != nil || u != (Usage{Name: "w", Limit: 10, Used: 10, Full: 2, Waited: 2 * time.Second}) {
			t.Errorf("got %d bytes and the error %v; the usage is %+v", got, err, u)
		}
	})
}

func TestRateSavesOnlyItsCredit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Rate
		for range 2 {
			if wait := r.Charge(300, 100, time.Second); wait != 2*time.Second || r.Idle(time.Second) {
				t.Errorf("300 bytes wait for %v, or the rate is idle", wait)
			}
			time.Sleep(time.Hour)
			if !r.Idle(time.Second) {
				t.Error("the rate is not idle after an hour")
			}
		}
	})
}
