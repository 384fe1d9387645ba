package group

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
)

func shareOfferOf(topic byte, partitions int, subscribers []int) shareOffer {
	offer := shareOffer{ShareTopic{ID: protocol.TopicID{topic}}, subscribers}
	for n := range int32(partitions) {
		offer.Partitions = append(offer.Partitions, n)
	}
	return offer
}

// shareHolders returns the members of each partition, and the number of partitions of each member.
func shareHolders(targets [][]ShareTopic) (holders map[partitionID][]int, loads []int) {
	holders, loads = map[partitionID][]int{}, make([]int, len(targets))
	for member, topics := range targets {
		for _, t := range topics {
			for _, n := range t.Partitions {
				holders[partitionID{t.ID, n}] = append(holders[partitionID{t.ID, n}], member)
				loads[member]++
			}
		}
	}
	return holders, loads
}

func TestShareAssignorIsEvenAndSticky(t *testing.T) {
	for partitions := 1; partitions <= 24; partitions++ {
		var targets [][]ShareTopic
		var members []int
		for len(members) < 50 {
			members, targets = append(members, len(members)), append(targets, nil)
			offers := []shareOffer{shareOfferOf(1, partitions/3, members), shareOfferOf(2, partitions-partitions/3, members)}
			before, _ := shareHolders(targets)
			targets = assignShares(targets, offers)
			holders, loads := shareHolders(targets)
			sharing, moves := (len(members)+partitions-1)/partitions, 0
			for p, list := range holders {
				if len(slices.Compact(slices.Clone(list))) != sharing {
					t.Fatalf("%d members, %d partitions: %v has the members %v", len(members), partitions, p, list)
				}
				moves += len(slices.DeleteFunc(before[p], func(m int) bool { return slices.Contains(list, m) }))
			}
			if len(holders) != partitions || slices.Min(loads) < 1 || slices.Max(loads) > slices.Min(loads)+1 || moves > loads[len(loads)-1] {
				t.Fatalf("%d members, %d partitions: %d are assigned, with %d moves, and the loads are %v", len(members), partitions, len(holders), moves, loads)
			}
			if again := assignShares(targets, offers); !slices.EqualFunc(again, targets, equalShareTopics) {
				t.Fatalf("%d members, %d partitions: %v became %v without a change", len(members), partitions, targets, again)
			}
		}
	}
}

func TestShareAssignorWithMixedSubscriptions(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	targets := make([][]ShareTopic, 12)
	for range 2000 {
		var offers []shareOffer
		for topic := range byte(1 + random.IntN(4)) {
			subscribers := random.Perm(len(targets))[:1+random.IntN(len(targets))]
			slices.Sort(subscribers)
			offers = append(offers, shareOfferOf(topic, 1+random.IntN(15), subscribers))
		}
		targets = assignShares(targets, offers)
		holders, loads := shareHolders(targets)
		for _, offer := range offers {
			for _, n := range offer.Partitions {
				p := partitionID{offer.ID, n}
				if len(holders[p]) == 0 || slices.ContainsFunc(holders[p], func(m int) bool { return !slices.Contains(offer.subscribers, m) }) {
					t.Fatalf("%v has the members %v, and the subscribers %v", p, holders[p], offer.subscribers)
				}
				delete(holders, p)
			}
			if slices.ContainsFunc(offer.subscribers, func(m int) bool { return loads[m] == 0 }) {
				t.Fatalf("one of %v has no partition: %v", offer.subscribers, loads)
			}
		}
		if len(holders) > 0 {
			t.Fatalf("%v are assigned, but do not exist", holders)
		}
	}
}
