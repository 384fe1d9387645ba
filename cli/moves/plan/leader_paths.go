package plan

import (
	"cmp"
	"slices"
)

// leaderPaths evens out preferred leaders where no single change helps. For example, broker A has too many leaderships and C too
// few, but they share no partition. A then hands a leadership to B, and B hands another to C. To be quick, the search for such a
// path goes through pairs of brokers, and does not visit each partition.
type leaderPaths struct {
	*assignment
	// handovers has, for each broker, the ways in which it can give a leadership away, in a fixed order.
	handovers map[*node][]*handover
	byPair    map[[2]*node]*handover
	// deadEnds has the brokers that a failed search has reached. None of them had two leaderships fewer than that search's start.
	// Later searches skip them, because they start from brokers with the same number of leaderships or fewer, and would fail too.
	deadEnds map[*node]bool
}

// handover lists the partitions that one broker (from) leads and could hand over to another broker (to), which has a replica. Some of
// them may have got another leader since they were added.
type handover struct {
	from, to   *node
	partitions []*partition
}

func newLeaderPaths(a *assignment, partitions []*partition) *leaderPaths {
	l := &leaderPaths{assignment: a, handovers: map[*node][]*handover{}, byPair: map[[2]*node]*handover{}, deadEnds: map[*node]bool{}}
	for _, p := range partitions {
		l.add(p)
	}
	return l
}

// add records to which brokers the leadership of a partition can go.
func (l *leaderPaths) add(p *partition) {
	from := p.assigned[0]
	for _, to := range p.assigned[1:] {
		if !to.isTarget {
			continue
		}
		h := l.byPair[[2]*node{from, to}]
		if h == nil {
			h = &handover{from: from, to: to}
			l.byPair[[2]*node{from, to}] = h
			l.handovers[from] = append(l.handovers[from], h)
		}
		h.partitions = append(h.partitions, p)
	}
}

// first returns a partition that h.from still leads, or nil. It drops the outdated entries before it.
func (h *handover) first() *partition {
	for len(h.partitions) > 0 && h.partitions[0].assigned[0] != h.from {
		h.partitions = h.partitions[1:]
	}
	if len(h.partitions) == 0 {
		return nil
	}
	return h.partitions[0]
}

// move finds a path whose last broker has at least two leaderships fewer than its first, and hands one leadership over at each
// step. The brokers in between keep their count. With a difference of only one, the two ends would just swap their counts. move
// reports whether it has found a path.
func (l *leaderPaths) move() bool {
	starts := slices.Clone(l.targets)
	slices.SortStableFunc(starts, func(x, y *node) int { return cmp.Compare(y.leaders, x.leaders) })
	for _, start := range starts {
		if l.deadEnds[start] {
			continue
		}
		end, via := l.search(start)
		if end == nil {
			for n := range via {
				l.deadEnds[n] = true
			}
			continue
		}
		// Follow the path backwards. via[n] is the handover by which n gets a leadership.
		for n := end; n != start; n = via[n].from {
			p := via[n].first()
			l.setPreferredLeader(p, n)
			l.add(p) // n can now give this leadership away
		}
		return true
	}
	return false
}

// search returns the nearest broker with at least two leaderships fewer than start, or nil. It searches breadth first.
// via has the step by which it has reached each broker.
func (l *leaderPaths) search(start *node) (end *node, via map[*node]*handover) {
	via = map[*node]*handover{start: nil}
	queue := []*node{start}
	for len(queue) > 0 {
		from := queue[0]
		queue = queue[1:]
		for _, h := range l.handovers[from] {
			if _, seen := via[h.to]; seen || l.deadEnds[h.to] || h.first() == nil {
				continue
			}
			via[h.to] = h
			if start.leaders-h.to.leaders >= 2 {
				return h.to, via
			}
			queue = append(queue, h.to)
		}
	}
	return nil, via
}
