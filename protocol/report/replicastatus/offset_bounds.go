package replicastatus

import (
	"hash/crc32"
	"math/bits"
)

// minBoundBits gives the least bound, 131,072. So small topics never change the bounds.
const minBoundBits = 17

// OffsetBounds has a "bound" for each topic of a broker: a power of two that is above twice the end of each of its logs. It stays in
// ZooKeeper when the logs are lost. Topics share the places by a hash of their names, so a bound may be too high. Each place has the
// exponent.
type OffsetBounds [1024]uint8

func (b *OffsetBounds) place(topic string) *uint8 {
	return &b[crc32.ChecksumIEEE([]byte(topic))%uint32(len(b))]
}

// Of returns the bound of a topic.
func (b *OffsetBounds) Of(topic string) int64 {
	const maxBits = 62
	return 1 << min(max(*b.place(topic), minBoundBits), maxBits)
}

// Raise adapts a topic's bound to the end of one of its logs, and reports whether the bound has changed.
func (b *OffsetBounds) Raise(topic string, end int64) bool {
	place := b.place(topic)
	needed := uint8(bits.Len64(uint64(end)) + 1)
	if needed <= max(*place, minBoundBits) {
		return false
	}
	*place = needed
	return true
}

// Merge raises each bound to that of other.
func (b *OffsetBounds) Merge(other *OffsetBounds) {
	for i := range b {
		b[i] = max(b[i], other[i])
	}
}
