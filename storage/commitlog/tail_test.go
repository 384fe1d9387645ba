package commitlog

import (
	"testing"
	"unsafe"
)

// A broker has thousands of partitions, and many of them get few appends.
func TestTailGrowsWithAppends(t *testing.T) {
	var tl tail
	s := &segment{}
	const first, records, size = 1 << 40, 3, 100
	for i := range int64(3 * tailLength) {
		base := first + i*(records+1) // with a gap after each batch
		tl.add(s, header{base: base, last: base + records - 1, position: i * size, size: size})
		if got, most := int64(cap(tl.ring))*int64(unsafe.Sizeof(tl.ring[0])), min(32*(i+1), 1<<10); got > most {
			t.Fatalf("the tail of %d batches takes %d bytes, want at most %d", i+1, got, most)
		}
		oldest := max(0, i+1-tailLength)
		want := batchLocation{base: first + oldest*(records+1), next: first + oldest*(records+1) + records, position: oldest * size, size: size}
		if got, known := tl.find(s, want.base+1); !known || got != want {
			t.Fatalf("after %d batches the oldest one is %+v, known %v; want %+v", i+1, got, known, want)
		}
	}
}
