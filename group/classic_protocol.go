package group

import (
	"slices"
)

// Each member of a classic group lists the protocols that it supports, such as assignors, in the order of its preference. Each
// protocol comes with the member's metadata for it. For a consumer, that is its subscription.

// selectProtocol selects the protocol of the next generation. The candidates are the protocols that
// all members support, and each member votes for its preferred candidate. The first member's
// preference breaks a tie. A candidate always exists, because a member can join only if it shares a
// protocol with all others.
func (s *memberSet) selectProtocol() string {
	var candidates []string // a duplicate does no harm, because slices.Index gives all votes to its first entry
	for _, p := range s.list[0].protocols {
		if s.allSupport(p.Name) {
			candidates = append(candidates, p.Name)
		}
	}
	votes := make([]int, len(candidates))
	for _, m := range s.list {
		for _, p := range m.protocols {
			if i := slices.Index(candidates, p.Name); i >= 0 {
				votes[i]++
				break
			}
		}
	}
	best := 0
	for i, n := range votes {
		if n > votes[best] {
			best = i
		}
	}
	return candidates[best]
}

func (s *memberSet) allSupport(protocol string) bool {
	return !slices.ContainsFunc(s.list, func(m *classicMember) bool { return !m.supports(protocol) })
}

func (s *memberSet) joinedMembers(protocol string) []JoinedMember {
	list := make([]JoinedMember, len(s.list))
	for i, m := range s.list {
		list[i] = JoinedMember{ID: m.id, InstanceID: m.instanceID, Metadata: m.metadata(protocol)}
	}
	return list
}

// subscriptions returns the topics that the members have subscribed to, or nil if they are
// not known: only consumers have subscriptions, and the metadata of all members must be readable.
func (s *memberSet) subscriptions(protocolType, protocol string) topicSet {
	if protocolType != consumerProtocolType {
		return nil
	}
	topics := topicSet{}
	for _, m := range s.list {
		if !topics.addSubscription(m.metadata(protocol)) {
			return nil
		}
	}
	return topics
}
