package metrics

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestBucketsAreInOrder(t *testing.T) {
	end := 0.0
	for i := range buckets {
		low, width := bounds(i)
		if low != end {
			t.Fatalf("bucket %d begins at %v, and the one before ends at %v", i, low, end)
		}
		end = low + width
		if bucketOf(int64(low)) != i || bucketOf(int64(end)-1) != i {
			t.Fatalf("bucket %d does not have its own values from %v to %v", i, low, end-1)
		}
	}
	for value, want := range map[int64]int{-1: 0, math.MinInt64: 0, math.MaxInt64: buckets - 1} {
		if got := bucketOf(value); got != want {
			t.Errorf("%d is in bucket %d, want %d", value, got, want)
		}
	}
}

func TestQuantiles(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var h Histogram
	if d := h.Recent(); d.Quantile(0.5) != 0 || d.Count != 0 {
		t.Errorf("without values: median %v of %d", d.Quantile(0.5), d.Count)
	}
	values := make([]int64, 10_000)
	sum := 0.0
	for i := range values {
		values[i] = int64(math.Exp(r.Float64() * 20))
		sum += float64(values[i])
		h.Observe(values[i])
	}
	slices.Sort(values)
	d := h.Recent()
	for _, q := range quantiles {
		want := float64(values[int(q.part*float64(len(values)))-1])
		if got := d.Quantile(q.part); math.Abs(got-want) > 0.13*want {
			t.Errorf("quantile %s is %v, want %v", q.label, got, want)
		}
	}
	if got := h.Sum(); math.Abs(got-sum) > 0.02*sum {
		t.Errorf("the sum is %v, want %v", got, sum)
	}
	if d.Total != 10_000 || d.Count != 10_000 {
		t.Errorf("%d values, %d in the last minutes; want 10000", d.Total, d.Count)
	}
	d.AddZeros(40_000)
	if d.Quantile(0.75) != 0 || d.Quantile(0.95) == 0 {
		t.Errorf("with three quarters of zeros, the quantiles 0.75 and 0.95 are %v and %v", d.Quantile(0.75), d.Quantile(0.95))
	}
}

// Old values leave the quantiles, whoever reads them and how often.
func TestRecent(t *testing.T) {
	for _, interval := range []time.Duration{time.Second, 15 * time.Second, time.Minute, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			var h Histogram
			h.Observe(1000)
			for begun := time.Now(); time.Since(begun) < recentPeriod/2; time.Sleep(interval) {
				if d := h.Recent(); d.Count != 1 || d.Total != 1 {
					t.Fatalf("read every %v, after %v: %d of %d values", interval, time.Since(begun), d.Count, d.Total)
				}
			}
			for range 3 {
				h.Recent()
				time.Sleep(max(interval, recentPeriod+recentPause))
			}
			h.Observe(5)
			d := h.Recent()
			if d.Count != 1 || d.Total != 2 || d.Quantile(0.99) != 5 {
				t.Errorf("read every %v: %d of %d values, the largest is %v", interval, d.Count, d.Total, d.Quantile(0.99))
			}
			for range 1000 {
				h.Recent()
				time.Sleep(time.Second)
			}
			if n := len(h.recent.past); n > int(recentPeriod/recentPause)+3 {
				t.Errorf("%d readings are remembered", n)
			}
		})
	}
}

func TestRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Rate
		total := 50.0
		if got := r.PerSecond(time.Now(), total); got != 0 {
			t.Errorf("the first rate is %v", got)
		}
		for range 300 {
			time.Sleep(time.Second)
			total += 3
			if got := r.PerSecond(time.Now(), total); math.Abs(got-3) > 1e-9 {
				t.Fatalf("the rate is %v, want 3", got)
			}
		}
		for range 200 {
			time.Sleep(time.Second)
			r.PerSecond(time.Now(), total)
		}
		if got := r.PerSecond(time.Now(), total); got != 0 {
			t.Errorf("the rate is %v, although nothing has happened for minutes", got)
		}
	})
}

func BenchmarkObserve(b *testing.B) {
	var h Histogram
	b.RunParallel(func(pb *testing.PB) {
		for v := rand.Int64N(1 << 30); pb.Next(); v += 12345 {
			h.Observe(v & (1<<30 - 1))
		}
	})
}
