package plan

import (
	"iter"
	"slices"
)

// bounds are the average number of replicas or leaderships per broker, rounded down and up. If the brokers are even, each has
// low or high of them.
type bounds struct{ low, high int }

// evenBounds returns the bounds for a count among the targets.
func (a *assignment) evenBounds(count func(*node) int) bounds {
	total := 0
	for _, n := range a.targets {
		total += count(n)
	}
	brokers := max(len(a.targets), 1)
	return bounds{total / brokers, (total + brokers - 1) / brokers}
}

// countRule gets the counts of two brokers, and reports whether the first should give a replica or a leadership to the second.
type countRule func(fromCount, toCount int) bool

// rules returns two rules, to be applied one after the other. The stricter one comes first, because its moves take no broker out of
// the bounds. The second may do so, and a further move must then correct that.
func (b bounds) rules() [2]countRule {
	// Under this rule, a giver never falls below low, and a taker never rises above high.
	towardsBounds := func(fromCount, toCount int) bool {
		oneIsOutside := fromCount > b.high || toCount < b.low
		return fromCount > b.low && toCount < b.high && oneIsOutside
	}
	// This rule is for clusters in which not all brokers can reach the bounds.
	closerTogether := func(fromCount, toCount int) bool { return fromCount-toCount > 1 }
	return [2]countRule{towardsBounds, closerTogether}
}

// balanceReplicas balances the numbers of replicas. It tries a broker's replicas from the smallest upwards, and stops at the first
// one for which isSmallEnough is false.
func (a *assignment) balanceReplicas(isSmallEnough func(*partition) bool) {
	even := a.evenBounds(func(n *node) int { return n.replicas.count })
	for _, shouldMove := range even.rules() {
		for moved := true; moved; {
			moved = false
			for _, from := range a.targets {
				if shed := a.shedReplicas(from, isSmallEnough, shouldMove); shed {
					moved = true
				}
			}
		}
	}
}

// shedReplicas moves the smallest replicas of a broker to those with fewer. It reports whether it has moved one.
func (a *assignment) shedReplicas(from *node, isSmallEnough func(*partition) bool, shouldMove countRule) (moved bool) {
	hasEnoughReplicas := func(to *node) bool { return !shouldMove(from.replicas.count, to.replicas.count) }
	takers := slices.DeleteFunc(slices.Clone(a.targets), hasEnoughReplicas) // the moves below can only shorten this list
	for i := range a.smallestFirst(from) {
		p := a.partitions[i]
		if len(takers) == 0 || !isSmallEnough(p) {
			break
		}
		var best *node
		for _, to := range takers {
			hasFewer := best == nil || to.replicas.count < best.replicas.count
			if hasFewer && p.canMove(from, to) {
				best = to
			}
		}
		if best != nil {
			a.replace(p, from, best)
			takers = slices.DeleteFunc(takers, hasEnoughReplicas)
			moved = true
		}
	}
	return moved
}

// smallestFirst returns the indexes in a.partitions of a broker's replicas. That list has the largest first, so it is read from its end.
func (a *assignment) smallestFirst(n *node) iter.Seq[int32] {
	return n.replicas.descendingBelow(int32(len(a.partitions)))
}

// balanceLeaders evens out how many partitions each target broker leads. The preferred leader is the first replica in
// partition.assigned, so this only reorders replicas, which replicates nothing.
func (a *assignment) balanceLeaders(eligible func(*partition) bool) {
	partitions := a.leaderCandidates(eligible)
	even := a.evenBounds(func(n *node) int { return n.leaders })
	for _, shouldMove := range even.rules() {
		for changed := true; changed; {
			changed = a.handOverLeaderships(partitions, shouldMove)
		}
	}
	if a.leadersAreEven() {
		return
	}
	// No single change helps any more, so try chains of changes: broker A hands a leadership to B, and B hands another to C.
	paths := newLeaderPaths(a, partitions)
	for {
		if moved := paths.move(); !moved {
			return
		}
	}
}

// leaderCandidates returns the partitions that may get another preferred leader. Those that the plan changes anyway come first, so
// that it touches few additional partitions.
func (a *assignment) leaderCandidates(eligible func(*partition) bool) []*partition {
	var unchanged []*partition
	changed := make([]*partition, 0, len(a.partitions))
	for _, p := range a.partitions {
		if p.pinned || !p.assigned[0].isTarget || !eligible(p) {
			continue
		}
		if p.hasChanged() {
			changed = append(changed, p)
		} else {
			unchanged = append(unchanged, p)
		}
	}
	return append(changed, unchanged...)
}

// handOverLeaderships gives each partition to its replica with the fewest leaderships, if shouldMove agrees.
func (a *assignment) handOverLeaderships(partitions []*partition, shouldMove countRule) (changed bool) {
	for _, p := range partitions {
		leader := p.assigned[0]
		best := leader
		for _, n := range p.assigned {
			if n.isTarget && n.leaders < best.leaders && shouldMove(leader.leaders, n.leaders) {
				best = n
			}
		}
		if best != leader {
			a.setPreferredLeader(p, best)
			changed = true
		}
	}
	return changed
}

// leadersAreEven reports whether no broker has two leaderships more than another.
func (a *assignment) leadersAreEven() bool {
	even := a.evenBounds(func(n *node) int { return n.leaders })
	return !slices.ContainsFunc(a.targets, func(n *node) bool { return n.leaders < even.low || n.leaders > even.high })
}
