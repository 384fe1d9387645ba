package sizing

import (
	"math"
	"testing"
)

func TestHeapWithoutLimit(t *testing.T) {
	for heap, want := range map[int64]int64{0: 1 << 30, -1: 1 << 30, math.MaxInt64: 1 << 30, 400: 400} {
		if got := Of(heap, 1).HeapBytes; got != want {
			t.Errorf("a heap of %d bytes counts as %d, want %d", heap, got, want)
		}
	}
}
