package diagnose

import (
	"fmt"
	"maps"
	"slices"
)

// maxBrokerSets is how many sets of several brokers get a problem of their own, for each kind of cause.
const maxBrokerSets = 10

// otherSets stands for all further sets.
const otherSets brokerList = "others"

// brokerSets keeps the number of problems small. If 60 brokers are down, their partitions have 34,000 different sets of three.
type brokerSets[K comparable] map[K]*setsOfKind

type setsOfKind struct {
	named  []brokerList
	others map[int32]bool // the brokers of all further sets
}

// list returns the list of some brokers, or otherSets.
func (all *brokerSets[K]) list(kind K, ids []int32) brokerList {
	list := listOf(ids)
	if len(ids) < 2 {
		return list
	}
	if *all == nil {
		*all = brokerSets[K]{}
	}
	sets := (*all)[kind]
	if sets == nil {
		sets = &setsOfKind{others: map[int32]bool{}}
		(*all)[kind] = sets
	}
	if slices.Contains(sets.named, list) {
		return list
	}
	if len(sets.named) < maxBrokerSets {
		sets.named = append(sets.named, list)
		return list
	}
	for _, id := range ids {
		sets.others[id] = true
	}
	return otherSets
}

// resolve returns the brokers for which a result of list stands.
func (all *brokerSets[K]) resolve(kind K, list brokerList) brokerList {
	if list != otherSets {
		return list
	}
	return listOf(slices.Collect(maps.Keys((*all)[kind].others)))
}

// maxShown is how many problems of one check people get to see.
const maxShown = 50

// Shorten returns the first problems of each check, and a sentence for each check that has more.
func Shorten(problems []Problem) (shown []Problem, omitted []string) {
	counts := map[Check]int{}
	var crowded []Check
	for _, p := range problems {
		counts[p.Check]++
		if counts[p.Check] <= maxShown {
			shown = append(shown, p)
		} else if counts[p.Check] == maxShown+1 {
			crowded = append(crowded, p.Check)
		}
	}
	for _, check := range crowded {
		more := number(counts[check]-maxShown, "more problem", "more problems")
		omitted = append(omitted, fmt.Sprintf("The check %v has found %s; gracchus doctor --json lists all.", check, more))
	}
	return shown, omitted
}
