package group

import "slices"

const (
	// maxQueueAssignments limits the pairs of a member and a partition in a job queue. Each pair takes
	// space in two records and in memory, and is an entry in a share session.
	maxQueueAssignments = 20_000
	// minQueueSharing is the number of members that a partition of a job queue has even beyond that limit.
	minQueueSharing = 3
)

// assignJobQueue returns the target of each member of a job queue. Its arguments are those of assignShares.
//
// Each member gets all partitions of its topics, so no partition depends on one member. If that exceeds
// maxQueueAssignments, limited is true. Then each partition has several members, and each member has
// partitions of each of its topics.
func assignJobQueue(previous [][]ShareTopic, offers []shareOffer) (targets [][]ShareTopic, limited bool) {
	pairs := 0
	for _, offer := range offers {
		pairs += len(offer.Partitions) * len(offer.subscribers)
	}
	targets = make([][]ShareTopic, len(previous))
	for _, offer := range offers {
		members, partitions := len(offer.subscribers), len(offer.Partitions)
		if members == 0 || partitions == 0 {
			continue
		}
		sharing := max(members*maxQueueAssignments/pairs, minQueueSharing, (members+partitions-1)/partitions)
		if sharing >= members {
			for _, member := range offer.subscribers {
				targets[member] = append(targets[member], offer.ShareTopic)
			}
			continue
		}
		for i, numbers := range spreadQueueTopic(previous, offer, sharing) {
			member := offer.subscribers[i]
			targets[member] = append(targets[member], ShareTopic{offer.ID, numbers})
		}
	}
	return targets, pairs > maxQueueAssignments
}

// spreadQueueTopic gives each partition of a topic to sharing subscribers, and returns the partitions of
// each subscriber. Members keep what they can. sharing is below the number of subscribers, and large
// enough for each to have a partition.
func spreadQueueTopic(previous [][]ShareTopic, offer shareOffer, sharing int) [][]int32 {
	members, partitions := len(offer.subscribers), len(offer.Partitions)
	quota := partitions * sharing / members
	got, holders := make([][]int32, members), make([][]int, partitions)
	take := func(member, at int) {
		if len(holders[at]) < sharing && !slices.Contains(holders[at], member) {
			got[member], holders[at] = append(got[member], offer.Partitions[at]), append(holders[at], member)
		}
	}
	keep := func(member, limit int) {
		before := previous[offer.subscribers[member]]
		topic, found := slices.BinarySearchFunc(before, offer.ShareTopic, compareShareTopics)
		if !found {
			return
		}
		for _, n := range before[topic].Partitions {
			if at, exists := slices.BinarySearch(offer.Partitions, n); exists && len(got[member]) < limit {
				take(member, at)
			}
		}
	}
	for member := range members {
		keep(member, quota)
	}
	// Nobody exceeds the quota yet, so a member without a partition finds one.
	at := 0
	for member := range members {
		for tried := 0; tried < partitions && len(got[member]) < quota; tried++ {
			take(member, at)
			at = (at + 1) % partitions
		}
	}
	for member := range members {
		keep(member, quota+1)
	}
	member := 0
	for at := range partitions {
		for ; len(holders[at]) < sharing; member = (member + 1) % members {
			take(member, at)
		}
	}
	for _, numbers := range got {
		slices.Sort(numbers)
	}
	return got
}
