package plan

import (
	"cmp"
	"slices"
	"sort"
)

// The bytes of a broker may differ from the average by the average divided by toleranceDivisor.
const toleranceDivisor = 20

// balanceBytes moves replicas from full brokers to empty ones, until all are near the average or no move helps.
// Each step lowers the sum of the squares of the weights, so it ends.
func (a *assignment) balanceBytes() {
	if len(a.targets) < 2 {
		return
	}
	var total int64
	for _, n := range a.targets {
		total += n.weight
	}
	mean, count := total/int64(len(a.targets)), a.evenBounds(a.weightedReplicas).low
	for moved := true; moved; {
		moved = false
		round := balanceRound{
			assignment: a, mean: mean, tolerance: mean / toleranceDivisor, count: count,
			order: slices.Clone(a.targets), stuck: map[*node]bool{}, tried: map[[2]*node]bool{}, open: map[wayToRack]bool{},
		}
		for round.step() {
			moved = true
		}
	}
}

// brokersWithoutRoom returns the brokers that stay more than a tenth below the average, and lack the room for a
// replica that would bring them nearer.
func (a *assignment) brokersWithoutRoom() (ids []int32) {
	var mean int64
	for _, n := range a.targets {
		mean += n.weight / int64(len(a.targets))
	}
	for _, n := range a.targets {
		if n.weight < mean-mean/10 && slices.ContainsFunc(a.partitions, func(p *partition) bool {
			return p.weight > 0 && !p.isOn(n) && !n.hasRoom(p) &&
				slices.ContainsFunc(p.assigned, func(from *node) bool { return from.isTarget && p.weight < from.weight-n.weight })
		}) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// balanceRound is one round of balanceBytes. It remembers the brokers and pairs for which it has found no move.
type balanceRound struct {
	*assignment
	mean, tolerance int64
	count           int     // the average number of replicas with a weight
	order           []*node // the emptiest first
	stuck           map[*node]bool
	tried           map[[2]*node]bool
	open            map[wayToRack]bool
}

// wayToRack leads from a broker to all brokers of a rack.
type wayToRack struct {
	from *node
	rack string
}

// isOpen reports whether the racks let any replica with a weight take a way. With as many racks as replicas, none can leave its
// rack. That takes a walk through all replicas of the broker, so a round finds it out once, and not for each broker of the rack.
func (r *balanceRound) isOpen(way wayToRack) bool {
	open, known := r.open[way]
	if !known {
		weighted := way.from.partitions[:r.weightedReplicas(way.from)]
		open = slices.ContainsFunc(weighted, func(i int32) bool { return r.partitions[i].keepsRacks(way.from, way.rack) })
		r.open[way] = open
	}
	return open
}

// step makes a move for the broker that is farthest from the average and has one. It reports whether it has moved.
func (r *balanceRound) step() bool {
	slices.SortStableFunc(r.order, func(a, b *node) int { return cmp.Compare(a.weight, b.weight) })
	for {
		var worst *node
		farthest := r.tolerance
		for _, n := range r.order {
			if distance := max(n.weight-r.mean, r.mean-n.weight); distance > farthest && !r.stuck[n] {
				worst, farthest = n, distance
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
			if from.weight-to.weight <= r.tolerance {
				break
			}
			if pair := [2]*node{from, to}; !r.tried[pair] && r.isOpen(wayToRack{from, to.Rack}) {
				if r.moveOne(from, to) || r.swap(from, to) {
					return true
				}
				r.tried[pair] = true
			}
		}
		r.stuck[worst] = true
	}
}

// weightedReplicas counts the replicas of a broker that have a weight.
func (a *assignment) weightedReplicas(n *node) int {
	return sort.Search(len(n.partitions), func(i int) bool { return a.partitions[n.partitions[i]].weight == 0 })
}

// moveOne moves the replica that best brings one of two brokers to the average.
func (r *balanceRound) moveOne(from, to *node) bool {
	gap := from.weight - to.weight
	ideal := min(max(min(from.weight-r.mean, r.mean-to.weight), r.tolerance), gap/2)
	// A broker that got only the largest partitions would have too few to lead its share.
	if missing := r.count - r.weightedReplicas(to); missing > 0 && to.weight < r.mean {
		ideal = min(ideal, (r.mean-to.weight)/int64(missing))
	}
	at := sort.Search(len(from.partitions), func(i int) bool { return r.partitions[from.partitions[i]].weight <= ideal })
	// first returns the nearest replica in one direction that can move.
	first := func(i, direction int) *partition {
		for ; i >= 0 && i < len(from.partitions); i += direction {
			p := r.partitions[from.partitions[i]]
			if p.isOn(to) {
				continue
			}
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

// maxSwapCandidates is how many of the largest replicas of a broker are tried for a swap. Swaps are for brokers
// with few large partitions.
const maxSwapCandidates = 32

// swap exchanges a replica for a smaller one.
func (r *balanceRound) swap(from, to *node) bool {
	movable := func(from, to *node) (all []*partition) {
		for _, i := range from.partitions[:min(len(from.partitions), maxSwapCandidates)] {
			if p := r.partitions[i]; p.weight > 0 && p.canMove(from, to) {
				all = append(all, p)
			}
		}
		return all
	}
	gap, back := from.weight-to.weight, movable(to, from)
	var large, small *partition
	best := r.tolerance / 2 // a smaller gain is not worth two copies
	for _, give := range movable(from, to) {
		for _, take := range back {
			if gain := min(give.weight-take.weight, gap-(give.weight-take.weight)); gain > best {
				large = give
				small = take
				best = gain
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

// bounds are the average of a count for each broker, rounded down and up.
type bounds struct{ low, high int }

func (a *assignment) evenBounds(count func(*node) int) bounds {
	total := 0
	for _, n := range a.targets {
		total += count(n)
	}
	brokers := max(len(a.targets), 1)
	return bounds{total / brokers, (total + brokers - 1) / brokers}
}

// rules returns two tests that compare the counts of two brokers, and report whether one should move. The first
// moves nothing twice. The second is for clusters in which not all brokers can reach the bounds.
func (b bounds) rules() [2]func(from, to int) bool {
	return [2]func(from, to int) bool{
		func(from, to int) bool { return from > b.low && to < b.high && (from > b.high || to < b.low) },
		func(from, to int) bool { return from-to > 1 },
	}
}

// balanceReplicas balances the numbers of replicas. It moves the smallest eligible ones.
func (a *assignment) balanceReplicas(eligible func(*partition) bool) {
	for _, shouldMove := range a.evenBounds(func(n *node) int { return len(n.partitions) }).rules() {
		for moved := true; moved; {
			moved = false
			for _, from := range a.targets {
				if a.shedReplicas(from, eligible, shouldMove) {
					moved = true
				}
			}
		}
	}
}

// shedReplicas moves the smallest eligible replicas of a broker to those with fewer. It reports whether it has moved one.
func (a *assignment) shedReplicas(from *node, eligible func(*partition) bool, shouldMove func(from, to int) bool) (moved bool) {
	isFull := func(to *node) bool { return !shouldMove(len(from.partitions), len(to.partitions)) }
	takers := slices.DeleteFunc(slices.Clone(a.targets), isFull) // a move adds none
	for i := len(from.partitions) - 1; i >= 0 && len(takers) > 0 && eligible(a.partitions[from.partitions[i]]); i-- {
		p := a.partitions[from.partitions[i]]
		var best *node
		for _, to := range takers {
			if (best == nil || len(to.partitions) < len(best.partitions)) && p.canMove(from, to) {
				best = to
			}
		}
		if best != nil {
			a.replace(p, from, best)
			takers = slices.DeleteFunc(takers, isFull)
			moved = true
		}
	}
	return moved
}

// balanceLeaders balances the preferred leaders. It only reorders replicas, which copies nothing.
func (a *assignment) balanceLeaders(eligible func(*partition) bool) {
	var moving, others []*partition
	for _, p := range a.partitions {
		switch {
		case p.pinned || !p.assigned[0].isTarget || !eligible(p):
		case slices.Equal(ids(p.assigned), p.Replicas):
			others = append(others, p)
		default:
			moving = append(moving, p)
		}
	}
	partitions := append(moving, others...) // those that move anyway come first
	for _, shouldMove := range a.evenBounds(func(n *node) int { return n.leaders }).rules() {
		for changed := true; changed; {
			changed = false
			for _, p := range partitions {
				best := p.assigned[0]
				for _, n := range p.assigned {
					if n.isTarget && n.leaders < best.leaders && shouldMove(p.assigned[0].leaders, n.leaders) {
						best = n
					}
				}
				if best != p.assigned[0] {
					a.setPreferredLeader(p, best)
					changed = true
				}
			}
		}
	}
	paths := newLeaderPaths(a, partitions)
	for paths.move() {
	}
}
