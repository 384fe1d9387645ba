package controller

import (
	"slices"

	"github.com/gracchus-mq/gracchus/internal/lists"
)

// imbalanced returns the partitions, in order, whose leadership goes back to the preferred replica now. That is called a rebalance
// here. A broker gets its partitions back in two cases:
//
//   - Others lead more than the given percentage of the partitions that prefer it.
//   - It is "returning": an earlier rebalance could give it only some of them, because it was still outside the other ISRs.
func (s *state) imbalanced(percentage int32) []*partition {
	elsewhere := map[int32][]*partition{}
	for p := range s.notPreferred {
		if p.status != statusDeleting {
			elsewhere[p.preferred()] = append(elsewhere[p.preferred()], p)
		}
	}
	var toReturn []*partition
	for id, partitions := range elsewhere {
		b := s.brokers[id]
		if b == nil {
			continue
		}
		tooMany := int64(len(partitions))*100 > int64(s.countPreferring(id))*int64(percentage)
		if tooMany || b.returning {
			toReturn = append(toReturn, lists.Filter(partitions, s.mayReturnLeadership)...)
		}
	}
	sortPartitions(toReturn)
	return toReturn
}

func (s *state) countPreferring(id int32) (n int) {
	for p := range s.assigned[id] {
		if p.status != statusDeleting && p.preferred() == id {
			n++
		}
	}
	return n
}

// mayReturnLeadership reports whether the preferred replica could lead a partition. It must be online and in sync. Its broker must
// not be demoted.
func (s *state) mayReturnLeadership(p *partition) bool {
	id := p.preferred()
	if !s.online(id, p.TopicPartition) || !slices.Contains(p.state.ISR, id) || s.demoted[id] {
		return false
	}
	// If the controller's requests to the broker fail, it would not learn that it leads.
	o := s.brokers[id].outbox
	return o == nil || !o.failing.Load()
}

// updateReturning updates which brokers are returning. imbalanced has the partitions of the present rebalance.
func (s *state) updateReturning(imbalanced []*partition) {
	getsLeaderships := map[int32]bool{}
	for _, p := range imbalanced {
		getsLeaderships[p.preferred()] = true
	}
	for id, b := range s.brokers {
		hasBegun := b.returning || getsLeaderships[id]
		b.returning = hasBegun && s.isBehind(id)
	}
}

// isBehind reports whether a broker is outside the ISR of a partition that prefers it as leader.
func (s *state) isBehind(id int32) bool {
	for p := range s.assigned[id] {
		if p.inUse() && p.preferred() == id && !slices.Contains(p.state.ISR, id) {
			return true
		}
	}
	return false
}
