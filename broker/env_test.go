package broker

import (
	"math"
	"testing"
)

// Consumer groups get a part of the heap limit, or a default if there is none.
func TestGroupMemory(t *testing.T) {
	for heap, want := range map[int64]int64{0: 256 << 20, math.MaxInt64: 256 << 20, 400 << 20: 100 << 20} {
		if got := (Env{HeapBytes: heap}).heapShare(4); got != want {
			t.Errorf("with a heap of %d bytes groups get %d, want %d", heap, got, want)
		}
	}
}
