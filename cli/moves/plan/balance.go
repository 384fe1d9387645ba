package plan

import (
	"cmp"
	"slices"
	"sort"
)

// slackShare says how far the bytes of a broker may be from the average: by one part in so many.
const slackShare = 20

// evenBytes moves replicas from full brokers to empty ones, until all are near the average or no move helps. Each step
// lowers the sum of the squares of the weights, so it ends.
func (l *layout) evenBytes() {
	if len(l.targets) < 2 {
		return
	}
	var total int64
	for _, n := range l.targets {
		total += n.weight
	}
	mean, count := total/int64(len(l.targets)), l.shareOf(l.weighted).low
	for moved := true; moved; {
		moved = false
		round := byteRound{layout: l, mean: mean, slack: mean / slackShare, count: count, order: slices.Clone(l.targets), stuck: map[*node]bool{}, tried: map[[2]*node]bool{}}
		for round.step() {
			moved = true
		}
	}
}

// tooFull returns the brokers that stay more than a tenth below the average, and lack the room for a replica that
// would help.
func (l *layout) tooFull() (ids []int32) {
	var mean int64
	for _, n := range l.targets {
		mean += n.weight / int64(len(l.targets))
	}
	for _, n := range l.targets {
		if n.weight < mean-mean/10 && slices.ContainsFunc(l.parts, func(p *part) bool {
			return p.weight > 0 && !n.has[p.index] && !n.hasRoom(p) &&
				slices.ContainsFunc(p.to, func(from *node) bool { return from.open && p.weight < from.weight-n.weight })
		}) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// byteRound remembers what has not helped, so that it is tried again only in the next round.
type byteRound struct {
	*layout
	mean, slack int64
	count       int     // the average number of replicas with a weight
	order       []*node // the emptiest first
	stuck       map[*node]bool
	tried       map[[2]*node]bool
}

// step helps the broker that is farthest from the average and can be helped. It reports whether there was one.
func (r *byteRound) step() bool {
	slices.SortStableFunc(r.order, func(a, b *node) int { return cmp.Compare(a.weight, b.weight) })
	for {
		var worst *node
		farthest := r.slack
		for _, n := range r.order {
			if off := max(n.weight-r.mean, r.mean-n.weight); off > farthest && !r.stuck[n] {
				worst, farthest = n, off
			}
		}
		if worst == nil {
			return false
		}
		for i := range r.order {
			from, to := worst, r.order[i]
			if worst.weight < r.mean {
				from, to = r.order[len(r.order)-1-i], worst
			}
			if from.weight-to.weight <= r.slack {
				break
			}
			if pair := [2]*node{from, to}; !r.tried[pair] {
				if r.shift(from, to) || r.swap(from, to) {
					return true
				}
				r.tried[pair] = true
			}
		}
		r.stuck[worst] = true
	}
}

// weighted counts the replicas of a broker that have a weight.
func (l *layout) weighted(n *node) int {
	return sort.Search(len(n.parts), func(i int) bool { return l.parts[n.parts[i]].weight == 0 })
}

// shift moves the replica that best brings one of two brokers to the average.
func (r *byteRound) shift(from, to *node) bool {
	gap := from.weight - to.weight
	ideal := min(max(min(from.weight-r.mean, r.mean-to.weight), r.slack), gap/2)
	// A broker that got only the largest partitions would have too few to lead its share.
	if lacks := r.count - r.weighted(to); lacks > 0 && to.weight < r.mean {
		ideal = min(ideal, (r.mean-to.weight)/int64(lacks))
	}
	at := sort.Search(len(from.parts), func(i int) bool { return r.parts[from.parts[i]].weight <= ideal })
	// first returns the nearest replica in one direction that can move.
	first := func(i, direction int) *part {
		for ; i >= 0 && i < len(from.parts); i += direction {
			if to.has[from.parts[i]] {
				continue
			}
			p := r.parts[from.parts[i]]
			if p.weight == 0 || p.weight >= gap-gap/10 { // it would change little or nothing
				return nil
			}
			if p.canMove(from, to) {
				return p
			}
		}
		return nil
	}
	best := first(at, 1)
	if larger := first(at-1, -1); best == nil || larger != nil && larger.weight-ideal < ideal-best.weight {
		best = larger
	}
	if best != nil {
		r.replace(best, from, to)
	}
	return best != nil
}

// maxSwapParts is how many of the largest replicas of a broker are tried for a swap. Swaps are for brokers with few
// large partitions.
const maxSwapParts = 32

// swap exchanges a replica for a smaller one.
func (r *byteRound) swap(from, to *node) bool {
	movable := func(from, to *node) (all []*part) {
		for _, i := range from.parts[:min(len(from.parts), maxSwapParts)] {
			if p := r.parts[i]; p.weight > 0 && p.canMove(from, to) {
				all = append(all, p)
			}
		}
		return all
	}
	gap, back := from.weight-to.weight, movable(to, from)
	var large, small *part
	best := r.slack / 2 // a smaller gain is not worth two copies
	for _, a := range movable(from, to) {
		for _, b := range back {
			if gain := min(a.weight-b.weight, gap-(a.weight-b.weight)); gain > best {
				large, small, best = a, b, gain
			}
		}
	}
	if large == nil {
		return false
	}
	r.replace(large, from, to)
	r.replace(small, to, from)
	return true
}

// share is the range of an even share of something that is counted.
type share struct{ low, high int }

func (l *layout) shareOf(count func(*node) int) share {
	total := 0
	for _, n := range l.targets {
		total += count(n)
	}
	brokers := max(len(l.targets), 1)
	return share{total / brokers, (total + brokers - 1) / brokers}
}

// rules returns tests of whether a broker should give one to another. The first moves nothing twice. The second is
// for clusters in which not all brokers can reach the share.
func (s share) rules() [2]func(from, to int) bool {
	return [2]func(from, to int) bool{
		func(from, to int) bool { return from > s.low && to < s.high && (from > s.high || to < s.low) },
		func(from, to int) bool { return from-to > 1 },
	}
}

// evenCounts evens out the numbers of replicas. It moves the smallest of those that may move.
func (l *layout) evenCounts(may func(*part) bool) {
	for _, gives := range l.shareOf(func(n *node) int { return len(n.parts) }).rules() {
		for moved := true; moved; {
			moved = false
			for _, from := range l.targets {
				for i := len(from.parts) - 1; i >= 0 && may(l.parts[from.parts[i]]); i-- {
					p := l.parts[from.parts[i]]
					var best *node
					for _, to := range l.targets {
						if gives(len(from.parts), len(to.parts)) && (best == nil || len(to.parts) < len(best.parts)) && p.canMove(from, to) {
							best = to
						}
					}
					if best != nil {
						l.replace(p, from, best)
						moved = true
					}
				}
			}
		}
	}
}

// evenLeaders evens out the preferred leaders by the order of the replicas, which copies nothing.
func (l *layout) evenLeaders(may func(*part) bool) {
	var moving, others []*part
	for _, p := range l.parts {
		switch {
		case p.fixed || !p.to[0].open || !may(p):
		case slices.Equal(ids(p.to), p.Replicas):
			others = append(others, p)
		default:
			moving = append(moving, p)
		}
	}
	parts := append(moving, others...) // those that move anyway come first
	for _, gives := range l.shareOf(func(n *node) int { return n.leads }).rules() {
		for changed := true; changed; {
			changed = false
			for _, p := range parts {
				best := p.to[0]
				for _, n := range p.to {
					if n.open && n.leads < best.leads && gives(p.to[0].leads, n.leads) {
						best = n
					}
				}
				if best != p.to[0] {
					l.lead(p, best)
					changed = true
				}
			}
		}
	}
	for l.passLeadership(parts) {
	}
}

// passLeadership finds a chain of brokers in which each can give a leadership to the next, and the last has at least
// two fewer than the first. It reports whether there was one.
func (l *layout) passLeadership(parts []*part) bool {
	led := map[*node][]*part{}
	for _, p := range parts {
		led[p.to[0]] = append(led[p.to[0]], p)
	}
	starts := slices.Clone(l.targets)
	slices.SortStableFunc(starts, func(a, b *node) int { return cmp.Compare(b.leads, a.leads) })
	via := map[*node]*part{} // the partition over which the search has reached a broker
	for _, start := range starts {
		if _, seen := via[start]; seen {
			continue
		}
		via[start] = nil
		for queue := []*node{start}; len(queue) > 0; queue = queue[1:] {
			for _, p := range led[queue[0]] {
				for _, n := range p.to {
					if _, seen := via[n]; seen || !n.open {
						continue
					}
					via[n], queue = p, append(queue, n)
					if start.leads-n.leads < 2 {
						continue
					}
					for n != start {
						giver := via[n].to[0]
						l.lead(via[n], n)
						n = giver
					}
					return true
				}
			}
		}
	}
	return false
}
