package controller

import (
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster"
)

// This file chooses the brokers that give up their leaderships while links are broken.

// leaderships counts the partitions that a broker leads, and those of them that have no other in-sync replica.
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

// chooseDemoted returns the faulty brokers, and one end of each other broken link. Coordinators and leaders send each other
// requests, so both ends must not lead. It prefers the end with more broken links, and then the one whose demotion changes less.
func chooseDemoted(links cluster.Links, leaderships func(broker int32) (all, alone int)) map[int32]bool {
	demoted := map[int32]bool{}
	maps.Copy(demoted, links.Faulty)
	costs := map[int32][]int{}
	for link := range links.Broken {
		for _, id := range []int32{link.Low, link.High} {
			if costs[id] == nil {
				all, alone := leaderships(id)
				costs[id] = []int{alone, all, -int(id)}
			}
		}
	}
	left := cluster.Links{Broken: maps.Clone(links.Broken)}
	rank := func(id int32) []int { return append([]int{-left.Count(id)}, costs[id]...) }
	for len(left.Broken) > 0 {
		next := slices.MinFunc(slices.Collect(maps.Keys(costs)), func(a, b int32) int { return slices.Compare(rank(a), rank(b)) })
		demoted[next] = true
		maps.DeleteFunc(left.Broken, func(link cluster.Link, _ bool) bool { return link.Low == next || link.High == next })
	}
	return demoted
}
