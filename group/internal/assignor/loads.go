package assignor

// loads counts the partitions of each member, and finds the subscriber of a topic that has the fewest.
//
// Members, topics and subscriptions are identified by their indexes. A subscription is a set of topics, and each member has one.
// For each subscription a heap, its ranking, has the member with the fewest partitions first. So least only has to compare the
// first members of the subscriptions that include the topic.
type loads struct {
	members       []Member
	counts        []int32    // the number of partitions of each member
	rankings      []*ranking // for each subscription, its members ordered by their counts
	subscriptions [][]int32  // for each topic, the subscriptions that include it

	changes int           // grows with each call of add; starts at 1, so that a zero cache entry is invalid
	cache   []leastLoaded // the last result of least for each topic
}

// leastLoaded is a cached result of loads.least. It is valid while changes equals loads.changes.
type leastLoaded struct {
	changes int
	member  int32
}

func newLoads(g *Group, counts []int32) *loads {
	membersBySubscription, subscriptions := g.subscribers()
	l := &loads{
		members:       g.Members,
		counts:        counts,
		rankings:      make([]*ranking, len(membersBySubscription)),
		subscriptions: subscriptions,
		changes:       1,
		cache:         make([]leastLoaded, len(g.Topics)),
	}
	positions := make([]int, len(counts)) // each member's place in its heap; a member is in only one, so the heaps share this
	for s, list := range membersBySubscription {
		l.rankings[s] = newRanking(list, positions, byCount(counts))
	}
	return l
}

// subscribers returns how many members subscribe to a topic.
func (l *loads) subscribers(topic int32) (n int) {
	for _, s := range l.subscriptions[topic] {
		n += l.rankings[s].Len()
	}
	return n
}

// least returns the subscriber of a topic that has the fewest partitions. There must be one.
func (l *loads) least(topic int32) int32 {
	c := &l.cache[topic]
	if c.changes != l.changes {
		*c = leastLoaded{l.changes, nobody}
		for _, s := range l.subscriptions[topic] {
			if m := l.rankings[s].first(); c.member == nobody || l.counts[m] < l.counts[c.member] {
				c.member = m
			}
		}
	}
	return c.member
}

// add adds n, which may be negative, to a member's count.
func (l *loads) add(member, n int32) {
	l.counts[member] += n
	l.changes++
	l.rankings[l.members[member].Subscription].fix(member)
}
