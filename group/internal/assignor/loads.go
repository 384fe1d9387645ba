package assignor

import "container/heap"

// loads counts the partitions of each member, and finds the subscriber of a topic that has the fewest.
type loads struct {
	members       []Member
	counts        []int32      // by member
	positions     []int        // by member: where it is in the heap of its subscription
	heaps         []memberHeap // by subscription
	subscriptions [][]int32    // by topic

	changes int           // calls of add, and one
	cache   []leastLoaded // by topic
}

// leastLoaded is a result of loads.least. It is valid until the next change.
type leastLoaded struct {
	changes int
	member  int32
}

func newLoads(g *Group, counts []int32) *loads {
	members, subscriptions := g.subscribers()
	l := &loads{
		members: g.Members, counts: counts, positions: make([]int, len(counts)), heaps: make([]memberHeap, len(members)),
		subscriptions: subscriptions, changes: 1, cache: make([]leastLoaded, len(g.Topics)),
	}
	for s, list := range members {
		for i, m := range list {
			l.positions[m] = i
		}
		l.heaps[s] = memberHeap{l, list}
		heap.Init(&l.heaps[s])
	}
	return l
}

// subscribers returns how many members subscribe to a topic.
func (l *loads) subscribers(topic int32) (n int) {
	for _, s := range l.subscriptions[topic] {
		n += l.heaps[s].Len()
	}
	return n
}

// least returns the subscriber of a topic that has the fewest partitions. There must be one.
func (l *loads) least(topic int32) int32 {
	c := &l.cache[topic]
	if c.changes != l.changes {
		*c = leastLoaded{l.changes, nobody}
		for _, s := range l.subscriptions[topic] {
			if m := l.heaps[s].list[0]; c.member == nobody || l.counts[m] < l.counts[c.member] {
				c.member = m
			}
		}
	}
	return c.member
}

func (l *loads) add(member, n int32) {
	l.counts[member] += n
	l.changes++
	heap.Fix(&l.heaps[l.members[member].Subscription], l.positions[member])
}

// memberHeap has the members of one subscription, the one with the fewest partitions first. Its size
// is fixed.
type memberHeap struct {
	loads *loads
	list  []int32
}

func (h *memberHeap) Len() int { return len(h.list) }

func (h *memberHeap) Less(i, j int) bool {
	a, b := h.list[i], h.list[j]
	return h.loads.counts[a] < h.loads.counts[b] || h.loads.counts[a] == h.loads.counts[b] && a < b
}

func (h *memberHeap) Swap(i, j int) {
	h.list[i], h.list[j] = h.list[j], h.list[i]
	h.loads.positions[h.list[i]], h.loads.positions[h.list[j]] = i, j
}

func (*memberHeap) Push(any) { panic("assignor: the heap does not grow") }
func (*memberHeap) Pop() any { panic("assignor: the heap does not shrink") }
