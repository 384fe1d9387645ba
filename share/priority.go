package share

import (
	"cmp"
	"slices"
)

// level returns the place of a share-partition's topic in a priority. Topics that it does not list come last.
func (p *partition) level(priority []string) int {
	if i := slices.Index(priority, p.name.Topic); i >= 0 {
		return i
	}
	return len(priority)
}

// sortByPriority puts earlier topics first. With each turn, another partition is the first of its level.
func sortByPriority(parts []*partition, priority []string, turn int) {
	slices.SortFunc(parts, func(a, b *partition) int {
		return cmp.Or(cmp.Compare(a.level(priority), b.level(priority)),
			cmp.Compare(a.name.Topic, b.name.Topic), cmp.Compare(a.name.Partition, b.name.Partition))
	})
	for len(parts) > 0 {
		n := levelLength(parts, priority)
		slices.Reverse(parts[:turn%n])
		slices.Reverse(parts[turn%n : n])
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

func (p *partition) awaitsCoordinator() (awaits bool) {
	p.apply(func(m *stateMachine) { awaits = m.AwaitsCoordinator(p.m.now()) })
	return awaits
}
