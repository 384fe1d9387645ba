package reporter

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cluster/failover"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// FailoverOf returns the broken network links of this broker, and the latest evictions of the cluster, for a diagnosis. A broker stores
// a vote in ZooKeeper against a broker that it cannot reach. With enough votes, the others evict that broker: they delete its
// registration.
func FailoverOf(s failover.Status) diagnose.Failover {
	f := diagnose.Failover{Links: linksOf(s.Unreachable)}
	m := s.Membership
	for _, e := range m.Evictions {
		// An evicted broker stays in Members until its session ends. Brokers has only the registered ones.
		hasSession := slices.ContainsFunc(m.Members, func(member zkmeta.Member) bool { return member.MemberID == e.Member })
		isBack := slices.ContainsFunc(m.Brokers, func(b zkmeta.LiveBroker) bool { return b.ID == e.Member.Broker })
		f.Evictions = append(f.Evictions, diagnose.Eviction{
			Broker: e.Member.Broker,
			Epoch:  e.Member.Epoch,
			By:     e.By,
			Time:   time.UnixMilli(e.TimestampMS),
			Votes:  linksOf(e.Votes),
			OneEnd: e.BrokenLink, // the votes were too few, but the broker was evicted as one end of a broken link
			Over:   isBack || !hasSession,
		})
	}
	return f
}

func linksOf(votes []zkmeta.Vote) (links []diagnose.BrokenLink) {
	for _, v := range votes {
		links = append(links, diagnose.BrokenLink{From: v.Voter.Broker, To: v.Suspect.Broker, Evidence: string(v.Evidence)})
	}
	return links
}
