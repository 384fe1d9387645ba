package plan

import (
	"cmp"
	"slices"
)

// leaderPaths searches for paths of brokers on which each can pass a leadership to the next. A search looks at pairs of brokers,
// and not at all partitions.
type leaderPaths struct {
	*assignment
	// passes has, for each broker, the others to which it can pass a leadership, in a fixed order.
	passes map[*node][]*pass
	byPair map[[2]*node]*pass
	// ended has the brokers from which no path leads to one with fewer leaderships. Paths of other brokers do not change that.
	ended map[*node]bool
}

// pass has the partitions that one broker leads, and of which another has a replica. Some may have got another leader since.
type pass struct {
	from, to   *node
	partitions []*partition
}

func newLeaderPaths(a *assignment, partitions []*partition) *leaderPaths {
	l := &leaderPaths{assignment: a, passes: map[*node][]*pass{}, byPair: map[[2]*node]*pass{}, ended: map[*node]bool{}}
	for _, p := range partitions {
		l.add(p)
	}
	return l
}

// add notes where the leadership of a partition can go.
func (l *leaderPaths) add(p *partition) {
	from := p.assigned[0]
	for _, to := range p.assigned[1:] {
		if !to.isTarget {
			continue
		}
		s := l.byPair[[2]*node{from, to}]
		if s == nil {
			s = &pass{from: from, to: to}
			l.byPair[[2]*node{from, to}] = s
			l.passes[from] = append(l.passes[from], s)
		}
		s.partitions = append(s.partitions, p)
	}
}

// first returns a partition that can pass, or nil.
func (s *pass) first() *partition {
	for len(s.partitions) > 0 && s.partitions[0].assigned[0] != s.from {
		s.partitions = s.partitions[1:]
	}
	if len(s.partitions) == 0 {
		return nil
	}
	return s.partitions[0]
}

// move moves the leaderships along one path whose last broker has at least two fewer than its first. It reports whether there is one.
func (l *leaderPaths) move() bool {
	starts := slices.Clone(l.targets)
	slices.SortStableFunc(starts, func(x, y *node) int { return cmp.Compare(y.leaders, x.leaders) })
	for _, start := range starts {
		if l.ended[start] {
			continue
		}
		end, via := l.search(start)
		if end == nil {
			for n := range via {
				l.ended[n] = true
			}
			continue
		}
		for n := end; n != start; n = via[n].from {
			p := via[n].first()
			l.setPreferredLeader(p, n)
			l.add(p)
		}
		return true
	}
	return false
}

// search returns the nearest broker with at least two leaderships fewer than start, or nil. via has the last step to each
// broker that it has reached.
func (l *leaderPaths) search(start *node) (end *node, via map[*node]*pass) {
	via = map[*node]*pass{start: nil}
	for queue := []*node{start}; len(queue) > 0; queue = queue[1:] {
		for _, s := range l.passes[queue[0]] {
			if _, seen := via[s.to]; seen || l.ended[s.to] || s.first() == nil {
				continue
			}
			via[s.to] = s
			if start.leaders-s.to.leaders >= 2 {
				return s.to, via
			}
			queue = append(queue, s.to)
		}
	}
	return nil, via
}
