package plan

import (
	"cmp"
	"slices"
)

// balanceBytes moves replicas from full targets to empty ones, until all are near the average or no move helps.
//
// Each step lowers the sum of the squares of the brokers' weights, which guarantees that the loop ends.
func (a *assignment) balanceBytes() {
	const toleranceDivisor = 20 // a broker within a twentieth of the average weight is balanced
	if len(a.targets) < 2 {
		return
	}
	var total int64
	for _, n := range a.targets {
		total += n.weight
	}
	meanWeight := total / int64(len(a.targets))
	meanCount := a.evenBounds(func(n *node) int { return n.weightedCount }).low // the average, rounded down
	barred := newBarredReplicas(a.partitions)
	// A round does not try a pair of brokers again after a failure, although later moves may have opened a way.
	// So new rounds follow until one moves nothing.
	for {
		round := balanceRound{
			assignment: a,
			meanWeight: meanWeight,
			tolerance:  meanWeight / toleranceDivisor,
			meanCount:  meanCount,
			order:      slices.Clone(a.targets),
			stuck:      map[*node]bool{},
			tried:      map[[2]*node]bool{},
			barred:     barred,
		}
		if moved := round.run(); !moved {
			return
		}
	}
}

// balanceRound is one round of balanceBytes. It remembers the brokers and pairs for which it has found no move.
type balanceRound struct {
	*assignment
	meanWeight, tolerance int64             // the average weight of a broker, and the distance from it that is accepted
	meanCount             int               // the average number of replicas with a weight, rounded down
	order                 []*node           // the targets, the emptiest first
	stuck                 map[*node]bool    // the brokers for which no move was found
	tried                 map[[2]*node]bool // the pairs (from, to) for which no move was found
	barred                barredReplicas    // the replicas that must not move to a rack
}

// run takes steps until none is left. It reports whether it has moved a replica.
func (r *balanceRound) run() (movedAny bool) {
	for {
		if moved := r.step(); !moved {
			return movedAny
		}
		movedAny = true
	}
}

// step moves a replica to or from the broker that is farthest from the average. If there is no such move, it tries the next
// broker. It reports whether it has moved a replica.
func (r *balanceRound) step() bool {
	slices.SortStableFunc(r.order, func(a, b *node) int { return cmp.Compare(a.weight, b.weight) })
	for {
		worst := r.farthestBroker()
		if worst == nil {
			return false
		}
		if moved := r.bringNearerToMean(worst); moved {
			return true
		}
		r.stuck[worst] = true
	}
}

// bringNearerToMean shifts weight between n and one other broker, and reports whether it could. If n is too empty, it tries to take
// from the fullest brokers first. If n is too full, it tries to give to the emptiest first.
func (r *balanceRound) bringNearerToMean(n *node) bool {
	isTooEmpty := n.weight < r.meanWeight
	for i := range r.order {
		var from, to *node
		if isTooEmpty {
			from, to = r.order[len(r.order)-1-i], n
		} else {
			from, to = n, r.order[i]
		}
		if from.weight-to.weight <= r.tolerance {
			return false // the remaining pairs are even closer together
		}
		pair := [2]*node{from, to}
		if r.tried[pair] {
			continue
		}
		if moved := r.moveBetween(from, to); moved {
			return true
		}
		r.tried[pair] = true
	}
	return false
}

// farthestBroker returns the broker that is farthest from the average and not stuck. It returns nil if all are within the tolerance.
func (r *balanceRound) farthestBroker() *node {
	var worst *node
	farthest := r.tolerance
	for _, n := range r.order {
		if distance := max(n.weight-r.meanWeight, r.meanWeight-n.weight); distance > farthest && !r.stuck[n] {
			worst = n
			farthest = distance
		}
	}
	return worst
}

// brokersWithoutRoom returns the brokers that stay more than a tenth below the average, and lack the room for a
// replica that would bring them nearer.
func (a *assignment) brokersWithoutRoom() (ids []int32) {
	const shortfallDivisor = 10
	var meanWeight int64
	for _, n := range a.targets {
		meanWeight += n.weight / int64(len(a.targets))
	}
	for _, n := range a.targets {
		lacksRoomFor := func(p *partition) bool {
			// A move brings two brokers closer together only if the replica weighs less than their difference.
			wouldHelp := func(from *node) bool { return from.isTarget && p.weight < from.weight-n.weight }
			return p.weight > 0 && !p.isOn(n) && !n.hasRoom(p) && slices.ContainsFunc(p.assigned, wouldHelp)
		}
		if n.weight < meanWeight-meanWeight/shortfallDivisor && slices.ContainsFunc(a.partitions, lacksRoomFor) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}
