package share

import (
	"cmp"
	"slices"
)

// The group setting gracchus.topic.priority lists topics. A member gets the records of an earlier topic in that list first.
// The parameter priority is that list.

// level returns the index of the share-partition's topic in priority, so a lower level is served first. All unlisted topics
// share the last level.
func (s *source) level(priority []string) int {
	if i := slices.Index(priority, s.name.Topic); i >= 0 {
		return i
	}
	return len(priority)
}

// sortByPriority sorts share-partitions by their level. It rotates each level by rotation places, so that each
// partition is sometimes the first of its level, and none starves. The caller varies rotation between fetches.
func sortByPriority(parts []*partition, priority []string, rotation int) {
	slices.SortFunc(parts, func(a, b *partition) int {
		return cmp.Or(cmp.Compare(a.level(priority), b.level(priority)),
			cmp.Compare(a.name.Topic, b.name.Topic), cmp.Compare(a.name.Partition, b.name.Partition))
	})
	for len(parts) > 0 {
		n := levelLength(parts, priority)
		// Three reversals rotate the first n elements in place. With a rotation of 2: ab|cde, ba|cde, ba|edc, cdeab.
		slices.Reverse(parts[:rotation%n])
		slices.Reverse(parts[rotation%n : n])
		slices.Reverse(parts[:n])
		parts = parts[n:]
	}
}

// levelLength returns the number of share-partitions at the front that have the level of the first one.
func levelLength(parts []*partition, priority []string) int {
	level := parts[0].level(priority)
	if n := slices.IndexFunc(parts, func(p *partition) bool { return p.level(priority) != level }); n >= 0 {
		return n
	}
	return len(parts)
}
