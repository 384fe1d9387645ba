package plan

import (
	"iter"
	"sort"
)

// This file chooses the replicas that move from a fuller broker to an emptier one.
//
// A replica is "barred" from a rack if a move there would spread its partition less evenly over the racks. r.barred counts such
// replicas for each broker and rack.

// moveBetween shifts weight from one broker to another, by a move or else by a swap. It reports whether it could.
func (r *balanceRound) moveBetween(from, to *node) bool {
	if !r.barred.allowsAnyMove(from, to) { // a shortcut: all replicas are barred from the receiver's rack
		return false
	}
	if moved := r.moveOne(from, to); moved {
		return true
	}
	return r.swap(from, to)
}

// moveOne moves the replica whose weight is nearest to the ideal one. It reports whether there is one that can move.
func (r *balanceRound) moveOne(from, to *node) bool {
	ideal := r.idealWeight(from, to)
	// r.partitions has the largest first, and from.replicas is a set of indexes into it. Search from the ideal weight in both directions.
	idealIndex := int32(sort.Search(len(r.partitions), func(i int) bool { return r.partitions[i].weight <= ideal }))
	towardsSmallest := from.replicas.ascendingFrom(idealIndex)
	towardsLargest := from.replicas.descendingBelow(idealIndex)
	smaller := r.firstMovable(towardsSmallest, from, to)
	larger := r.firstMovable(towardsLargest, from, to)
	best := smaller
	if smaller == nil || (larger != nil && larger.weight-ideal < ideal-smaller.weight) {
		best = larger
	}
	if best != nil {
		r.move(best, from, to)
	}
	return best != nil
}

// idealWeight returns the weight of the best replica to move between two brokers. With an average of 100 and a tolerance of 5:
//
//   - If the giver weighs 130 and the receiver 80, it is 20. That brings the nearer of the two brokers to the average.
//   - If they weigh 130 and 110, it is the tolerance, 5, because the receiver is above the average already.
//   - If they weigh 108 and 102, it is half the gap, 3. More would make the receiver the fuller of the two.
func (r *balanceRound) idealWeight(from, to *node) int64 {
	gap := from.weight - to.weight
	toMean := min(from.weight-r.meanWeight, r.meanWeight-to.weight)
	ideal := min(max(toMean, r.tolerance), gap/2)
	// A broker that is filled with a few large replicas could not lead as many partitions as the others. So prefer smaller ones
	// if it has too few. For example, if it lacks 100 GB and 10 replicas, the ideal is at most 10 GB.
	if missingReplicas := r.meanCount - to.weightedCount; missingReplicas > 0 && to.weight < r.meanWeight {
		ideal = min(ideal, (r.meanWeight-to.weight)/int64(missingReplicas))
	}
	return ideal
}

// firstMovable returns the first partition among indexes whose replica can move between two brokers, or nil. It gives up at the first
// candidate whose weight would not help.
func (r *balanceRound) firstMovable(indexes iter.Seq[int32], from, to *node) *partition {
	gap := from.weight - to.weight
	nearlyWholeGap := gap - gap/10
	for i := range indexes {
		p := r.partitions[i]
		if p.isOn(to) {
			continue // it is no candidate, so its weight does not end the search
		}
		// A replica without weight changes nothing. With one of nearly the whole gap, the brokers would only trade places.
		if p.weight == 0 || p.weight >= nearlyWholeGap {
			return nil
		}
		if p.canMove(from, to) {
			return p
		}
	}
	return nil
}

// maxSwapCandidates is how many of the largest replicas of a broker are tried for a swap. Swaps are for brokers
// with few large partitions.
const maxSwapCandidates = 32

// swap exchanges a replica of the fuller broker (from) for a smaller replica of the other broker. It reports whether it has found a
// pair that helps.
func (r *balanceRound) swap(from, to *node) bool {
	gap := from.weight - to.weight
	back := r.swapCandidates(to, from)
	var large, small *partition
	best := r.tolerance / 2 // a smaller gain is not worth two moves
	for _, give := range r.swapCandidates(from, to) {
		for _, take := range back {
			shifted := give.weight - take.weight
			// The swap narrows the gap by twice the gain. The gain is highest if half the gap is shifted, and falls beyond that.
			if gain := min(shifted, gap-shifted); gain > best {
				large = give
				small = take
				best = gain
			}
		}
	}
	if large == nil {
		return false
	}
	r.move(large, from, to)
	r.move(small, to, from)
	return true
}

// swapCandidates returns those of a broker's largest replicas that can move to the other broker.
func (r *balanceRound) swapCandidates(from, to *node) (movable []*partition) {
	tried := 0
	for i := range from.replicas.ascendingFrom(0) { // the largest first
		if p := r.partitions[i]; p.weight > 0 && p.canMove(from, to) {
			movable = append(movable, p)
		}
		tried++
		if tried == maxSwapCandidates {
			break
		}
	}
	return movable
}

// move moves a replica with a weight, and keeps the counts in r.barred up to date.
func (r *balanceRound) move(p *partition, from, to *node) {
	r.barred.remove(p)
	r.replace(p, from, to)
	r.barred.add(p)
}
