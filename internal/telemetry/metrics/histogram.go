package metrics

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// The values 0 to 15 each have a bucket of their own. Above them, the range between two powers of two is divided into 8
// equal buckets: those from 16 to 31 are 2 wide, those from 32 to 63 are 4 wide, and so on. So quantiles are within 7% of the
// true values. Values from 2^maxBits on go to the last bucket: that is 18 minutes in nanoseconds, or 1 TiB in bytes.
const (
	stepBits = 3
	steps    = 1 << stepBits // the number of buckets between two powers of two
	maxBits  = 40
	buckets  = (maxBits - stepBits + 1) * steps // 8 for each power of two from 2^3 to 2^39, and 8 for the values 0 to 7
)

// Histogram counts values, such as nanoseconds or bytes. Its zero value is ready for use. To count a
// value costs one atomic add. Readers get the quantiles of the last minutes.
type Histogram struct {
	counts [buckets]atomic.Uint64
	recent Recent // earlier snapshots of the counts; the difference to one of them gives the values of the last minutes
}

// Observe counts a value. Values below zero count as zero.
func (h *Histogram) Observe(value int64) { h.ObserveTimes(value, 1) }

// ObserveTimes counts a value several times. A caller that measures only every nth event counts each measurement n times.
func (h *Histogram) ObserveTimes(value int64, times uint64) { h.counts[bucketOf(value)].Add(times) }

// Since counts the time since begun, in nanoseconds.
func (h *Histogram) Since(begun time.Time) { h.Observe(int64(time.Since(begun))) }

// Sum returns about the sum of all values since the start.
func (h *Histogram) Sum() float64 {
	var d Distribution
	d.add(h)
	return sumOf(&d.counts)
}

// sumOf returns about the sum of the values that were counted. It takes each value to be in the middle of its bucket, which has
// the integers from low to low+width−1.
func sumOf(counts *[buckets]uint64) (sum float64) {
	for i, n := range counts {
		if n > 0 {
			low, width := bounds(i)
			sum += float64(n) * (low + (width-1)/2)
		}
	}
	return sum
}

// Recent returns the values of the last minutes.
func (h *Histogram) Recent() *Distribution { return h.recent.Of(time.Now(), h) }

// bucketOf returns the bucket of a value. It shifts the value right until only its four highest bits remain, which give a number
// from 8 to 15. Each bit that is shifted out moves the result on by 8 buckets. For example, 100 is 0b1100_100: the shift is 3,
// and the highest bits are 12, so the bucket is 3*8 + 12 = 36. That bucket has the values 96 to 103.
func bucketOf(value int64) int {
	v := uint64(max(value, 0))
	if v < steps { // it has fewer than four bits
		return int(v)
	}
	shift := bits.Len64(v) - 1 - stepBits
	return min((shift<<stepBits)+int(v>>shift), buckets-1)
}

// bounds returns the lower end of a bucket and its width. It reverses bucketOf.
func bounds(bucket int) (low, width float64) {
	if bucket < 2*steps {
		return float64(bucket), 1
	}
	// bucket is 8*shift + highBits, and highBits is from 8 to 15. Therefore bucket/8 is shift+1.
	shift := (bucket >> stepBits) - 1
	highBits := uint64(bucket - (shift << stepBits))
	return float64(highBits << shift), float64(uint64(1) << shift)
}
