package group

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file assigns partitions to the members of a share group. After the group epoch has grown, assign computes a target
// assignment for every member. reconcile gives a member its target at its next heartbeat. Both add records for __consumer_offsets
// to s.journal.

// assignmentDue reports whether the heartbeat of m should compute new targets. That normally happens at most once in each interval.
func (s *shareMembership) assignmentDue(now time.Time, m *shareMember, interval time.Duration) bool {
	if s.targetEpoch >= s.epoch { // the targets are up to date
		return false
	}
	// A job queue gives each member all partitions, unless it is too large for that. A new member then changes no other member's
	// target, and need not wait.
	membersGetAllPartitions := s.isJobQueue && !s.queueHasPartialTargets
	if membersGetAllPartitions && len(m.target) == 0 {
		return true
	}
	return s.assignedAt.IsZero() || now.Sub(s.assignedAt) >= interval
}

// assign computes the targets of all members.
func (s *shareMembership) assign(now time.Time, view *cluster.Snapshot, fx *effects) {
	members := s.sortedMembers()
	previous := make([][]ShareTopic, len(members))
	for i, m := range members {
		previous[i] = m.target
	}
	offers := s.offers(shareSubscriptions(view, members))
	var targets [][]ShareTopic
	if s.isJobQueue {
		targets, s.queueHasPartialTargets = assignJobQueue(previous, offers)
	} else {
		targets = assignShares(previous, offers)
		s.queueHasPartialTargets = false
	}
	for i, target := range targets {
		if m := members[i]; !equalShareTopics(m.target, target) {
			s.change(m, func() { m.target = target }) // also updates the count of the group's memory
			s.journal.add(memberKey(keyShareTarget, s.groupID, m.id), encodeShareTarget(target))
		}
	}
	s.targetEpoch = s.epoch
	s.assignedAt = now
	s.journal.add(groupKey(keyShareTargetEpoch, s.groupID), encodeShareTargetEpoch(s.targetEpoch, now.UnixMilli()))
	fx.Do(rebalanceCompleted{epoch: groupEpoch{Share, s.epoch}, members: len(members), assignor: ShareAssignor})
}

// shareSubscription is a topic that exists, and the members that subscribe to it.
type shareSubscription struct {
	topic       *cluster.Topic
	subscribers []int // indexes of members
}

// shareSubscriptions returns the subscribed topics, sorted by id.
func shareSubscriptions(view *cluster.Snapshot, members []*shareMember) (list []shareSubscription) {
	index := map[string]int{}
	for i, m := range members {
		for _, name := range m.topics {
			at, known := index[name]
			if !known {
				t, exists := view.Topic(name)
				if !exists || t.ID.IsZero() {
					continue
				}
				at = len(list)
				index[name] = at
				list = append(list, shareSubscription{topic: t})
			}
			list[at].subscribers = append(list[at].subscribers, i)
		}
	}
	slices.SortFunc(list, func(a, b shareSubscription) int { return slices.Compare(a.topic.ID[:], b.topic.ID[:]) })
	return list
}

// offers returns what can be assigned: for each subscribed topic, its subscribers, and the partitions that the share
// coordinator has initialized.
func (s *shareMembership) offers(subscriptions []shareSubscription) (offers []shareOffer) {
	for _, sub := range subscriptions {
		if t := s.states.listedTopics[sub.topic.ID]; t != nil && len(t.initialized) > 0 {
			offers = append(offers, shareOffer{ShareTopic{sub.topic.ID, t.initialized}, sub.subscribers})
		}
	}
	return offers
}

// reconcile assigns a member its target. It leaves out topics that were deleted, or that the member
// no longer subscribes to. It reports whether the assignment has changed.
func (s *shareMembership) reconcile(view *cluster.Snapshot, m *shareMember) (changed bool) {
	subscribes := func(id protocol.TopicID) bool {
		t, exists := view.TopicByID(id)
		if !exists {
			return false
		}
		_, subscribed := slices.BinarySearch(m.topics, t.Name)
		return subscribed
	}
	assigned := slices.DeleteFunc(slices.Clone(m.target), func(t ShareTopic) bool { return !subscribes(t.ID) })
	changed = !equalShareTopics(m.assigned, assigned)
	if !changed && m.epoch == s.targetEpoch {
		return false
	}
	if m.epoch != s.targetEpoch {
		m.previousEpoch = m.epoch
		m.epoch = s.targetEpoch
	}
	s.change(m, func() { m.assigned = assigned })
	s.journal.add(memberKey(keyShareCurrent, s.groupID, m.id), encodeShareCurrent(m))
	return changed
}
