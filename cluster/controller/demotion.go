package controller

import (
	"cmp"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster"
)

// This file chooses the brokers that are demoted. The "ends" of a link are its two brokers.

// leaderships counts the partitions that a broker leads (all), and those of them that have no other in-sync replica (alone).
func (s *state) leaderships(broker int32) (all, alone int) {
	for p := range s.assigned[broker] {
		if !p.inUse() || p.state.Leader != broker {
			continue
		}
		all++
		if len(p.state.ISR) < 2 {
			alone++
		}
	}
	return all, alone
}

// chooseDemoted returns the faulty brokers, and one end of each link in links.Broken.
//
// A broker that leads partitions may also be a coordinator, and coordinators and leaders send each other requests. Two
// brokers that cannot reach each other must therefore not both lead partitions.
//
// chooseDemoted demotes one broker at a time, until each broken link has a demoted end. It picks the broker with the most remaining
// broken links, and among those the one whose demotion affects the fewest partitions. The last tie goes to the higher id.
func chooseDemoted(links cluster.Links, leaderships func(broker int32) (all, alone int)) map[int32]bool {
	demoted := map[int32]bool{}
	maps.Copy(demoted, links.Faulty)

	type cost struct{ all, alone int }
	costs := map[int32]cost{} // for each end of a broken link
	for link := range links.Broken {
		for _, id := range []int32{link.Low, link.High} {
			if _, known := costs[id]; !known {
				all, alone := leaderships(id)
				costs[id] = cost{all: all, alone: alone}
			}
		}
	}

	left := cluster.Links{Broken: maps.Clone(links.Broken)} // the links that have no demoted end yet
	demoteFirst := func(a, b int32) int {
		return cmp.Or(
			cmp.Compare(left.Count(b), left.Count(a)),
			cmp.Compare(costs[a].alone, costs[b].alone),
			cmp.Compare(costs[a].all, costs[b].all),
			cmp.Compare(b, a),
		)
	}
	for len(left.Broken) > 0 {
		next := slices.MinFunc(slices.Collect(maps.Keys(costs)), demoteFirst)
		demoted[next] = true
		maps.DeleteFunc(left.Broken, func(link cluster.Link, _ bool) bool { return link.Low == next || link.High == next })
	}
	return demoted
}
