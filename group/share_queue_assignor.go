package group

import "slices"

const (
	// maxQueueAssignments limits the pairs of a member and a partition in a job queue. Each pair takes
	// space in two records and in memory, and is an entry in a share session.
	maxQueueAssignments = 20_000
	// minQueueSharing is the minimum number of members per partition, even if that exceeds
	// maxQueueAssignments.
	minQueueSharing = 3
)

// assignJobQueue returns the target of each member, by the member's index. previous has the previous targets in the same order. An
// offer is a topic with its partitions and the indexes of its subscribers. offers is sorted by topic id.
//
// Each member gets all partitions of its topics, so that no partition depends on a single member.
// If that would exceed maxQueueAssignments, limited is true and the partitions are spread instead.
// Each partition then still has several members, and each member has partitions of each of its
// topics.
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
		// To meet the limit, all topics shrink by the factor maxQueueAssignments / pairs. With 40,000 pairs, for example, each
		// partition gets half of its subscribers.
		membersWithinLimit := members * maxQueueAssignments / pairs
		membersToServeAll := (members + partitions - 1) / partitions // rounded up; with fewer, some member would get no partition
		membersPerPartition := max(membersWithinLimit, minQueueSharing, membersToServeAll)
		if membersPerPartition >= members {
			for _, member := range offer.subscribers {
				targets[member] = append(targets[member], offer.ShareTopic)
			}
			continue
		}
		for i, numbers := range spreadQueueTopic(previous, offer, membersPerPartition) {
			member := offer.subscribers[i]
			targets[member] = append(targets[member], ShareTopic{offer.ID, numbers})
		}
	}
	return targets, pairs > maxQueueAssignments
}

// spreadQueueTopic assigns the partitions of a topic, and returns the partitions of each
// subscriber, in the order of offer.subscribers. membersPerPartition is below the number of
// subscribers, and large enough for each subscriber to get a partition. Members keep their previous
// partitions where possible.
func spreadQueueTopic(previous [][]ShareTopic, offer shareOffer, membersPerPartition int) [][]int32 {
	members, partitions := len(offer.subscribers), len(offer.Partitions)
	quota := partitions * membersPerPartition / members // partitions per member, rounded down
	s := queueSpread{
		offer:               offer,
		previous:            previous,
		membersPerPartition: membersPerPartition,
		got:                 make([][]int32, members),
		holders:             make([][]int, partitions),
	}
	s.keepPrevious(quota)
	s.fillQuotas(quota)
	// The quota was rounded down, so partitions may still lack members. Prefer the members that had them before.
	s.keepPrevious(quota + 1)
	s.fillPartitions()
	for _, numbers := range s.got {
		slices.Sort(numbers)
	}
	return s.got
}

// queueSpread is the state of spreadQueueTopic. It refers to subscribers and partitions by their indexes in the offer.
type queueSpread struct {
	offer               shareOffer
	previous            [][]ShareTopic
	membersPerPartition int

	got     [][]int32 // the partition numbers of each subscriber
	holders [][]int   // the subscribers of each partition
}

// give gives a subscriber a partition, unless the partition has enough members or the subscriber has it already.
func (s *queueSpread) give(subscriber, partition int) {
	if len(s.holders[partition]) < s.membersPerPartition && !slices.Contains(s.holders[partition], subscriber) {
		s.got[subscriber] = append(s.got[subscriber], s.offer.Partitions[partition])
		s.holders[partition] = append(s.holders[partition], subscriber)
	}
}

// keepPrevious gives each subscriber its previous partitions, until it has limit partitions.
func (s *queueSpread) keepPrevious(limit int) {
	for subscriber, member := range s.offer.subscribers {
		for _, number := range s.offer.partitionsIn(s.previous[member]) {
			partition, exists := slices.BinarySearch(s.offer.Partitions, number)
			if exists && len(s.got[subscriber]) < limit {
				s.give(subscriber, partition)
			}
		}
	}
}

// fillQuotas fills the subscribers up to the quota, round-robin. The partitions have room for all quotas, and nobody exceeds
// the quota yet. So a subscriber without any partition always gets one.
func (s *queueSpread) fillQuotas(quota int) {
	partitionCount := len(s.offer.Partitions)
	partition := 0
	for subscriber := range s.offer.subscribers {
		for tried := 0; tried < partitionCount && len(s.got[subscriber]) < quota; tried++ {
			s.give(subscriber, partition)
			partition = (partition + 1) % partitionCount
		}
	}
}

// fillPartitions gives each partition its missing members, round-robin.
func (s *queueSpread) fillPartitions() {
	subscriber := 0
	for partition := range s.offer.Partitions {
		for len(s.holders[partition]) < s.membersPerPartition {
			s.give(subscriber, partition)
			subscriber = (subscriber + 1) % len(s.offer.subscribers)
		}
	}
}
