package group

import (
	"hash/fnv"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// A share group begins a new epoch when its members need new target assignments. Besides a join or a leave, these are the reasons,
// as the log names them.
const (
	reasonSharePartitions = "the partitions of its topics changed"
	reasonShareSettings   = "its settings changed"
	reasonShareTopics     = "a member changed its subscription"
)

// needsRefresh reports whether the group's topics or its choice of assignor may have changed since the last refresh.
func (s *shareMembership) needsRefresh() bool {
	return s.topicsStale || s.isJobQueue != s.configuredAsJobQueue()
}

// refresh begins a new epoch if why.reason is set, or if the set of assignable partitions has
// changed. Then it asks the share coordinator to initialize the partitions that are new to the group.
func (s *shareMembership) refresh(now time.Time, view *cluster.Snapshot, why cause, free freeMemory, fx *effects) {
	s.topicsStale = false
	s.forgetDeletedTopics()
	subscriptions := shareSubscriptions(view, s.sortedMembers())
	s.updateEpoch(subscriptions, why, fx)
	s.initialize(now, subscriptions, free, fx)
}

// updateEpoch brings s.isJobQueue and s.hash up to date. It begins a new epoch if why.reason is set, or if the hash shows that the
// assignable partitions or the assignor have changed.
//
// There are two assignors: the ordinary one, and one for job queues. Kafka's record of the group stores the hash, but has no field
// for the assignor. A job queue therefore inverts the bits of its hash. This lets a coordinator that has just loaded the group
// notice a change of the assignor.
func (s *shareMembership) updateEpoch(subscriptions []shareSubscription, why cause, fx *effects) {
	oldHash := s.hash
	s.isJobQueue = s.configuredAsJobQueue()
	s.hash = hashOffers(s.offers(subscriptions))
	hasPartitions := s.hash != 0 // without partitions, the assignor makes no difference
	if s.isJobQueue && hasPartitions {
		s.hash = toggleAssignorInHash(s.hash)
	}
	onlyAssignorChanged := s.hash == toggleAssignorInHash(oldHash)
	switch {
	case why.reason != "":
		s.raiseEpoch(why, fx)
	case onlyAssignorChanged:
		s.raiseEpoch(cause{reason: reasonShareSettings}, fx)
	case s.hash != oldHash:
		s.raiseEpoch(cause{reason: reasonSharePartitions}, fx)
	}
}

// configuredAsJobQueue reads the group's present settings. s.isJobQueue follows them only when updateEpoch runs.
func (s *shareMembership) configuredAsJobQueue() bool {
	return s.env.Group(s.groupID).Queue.IsJobQueue()
}

// hashOffers returns the hash of the assignable partitions for the ordinary assignor, or 0 if there are none.
func hashOffers(offers []shareOffer) int64 {
	if len(offers) == 0 {
		return 0
	}
	h := fnv.New64a()
	for _, o := range offers {
		const flexible = false
		h.Write(wire.AppendInt32s(o.ID[:], o.Partitions, flexible))
	}
	return int64(h.Sum64())
}

// toggleAssignorInHash converts the hash for the ordinary assignor to that for a job queue, and back.
func toggleAssignorInHash(hash int64) int64 { return ^hash }

func (s *shareMembership) raiseEpoch(why cause, fx *effects) {
	s.epoch++
	s.writeEpoch()
	fx.Do(rebalanceStarted{epoch: groupEpoch{Share, s.epoch}, cause: why})
}

func (s *shareMembership) writeEpoch() {
	s.journal.add(groupKey(keyShareGroup, s.groupID), encodeShareGroup(s.epoch, s.hash))
}
