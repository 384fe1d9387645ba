package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
)

// firstCommitWithEpoch is the first version of OffsetCommit that members with the consumer protocol may use.
const firstCommitWithEpoch = 9

// checkCommit allows a member to commit with its epoch. With an older epoch it may commit the partitions
// that it has had since then, because its epoch can change while a commit is under way.
func (c *consumerMembership) checkCommit(r *Commit) error {
	anonymous := r.Generation == NoGeneration && r.MemberID == "" && r.InstanceID == nil
	if r.Generation < 0 && len(c.members.byID) == 0 || anonymous && r.Producer != nil {
		return nil
	}
	m := c.members.byID[r.MemberID]
	switch {
	case m == nil:
		return errUnknownMember
	case m.classic == nil && r.Producer == nil && r.Version < firstCommitWithEpoch:
		return kerr.UnsupportedVersion
	case r.Generation == m.epoch, m.mayHave(r.Generation), r.Generation < m.epoch && m.heldSince(r, c.limits.Env.Cluster()):
		return nil
	case m.classic != nil, r.Producer != nil:
		return errIllegalGeneration
	}
	return kerr.StaleMemberEpoch
}

// heldSince reports whether the member has had all partitions of a commit since the commit's epoch.
func (m *consumerMember) heldSince(r *Commit, snapshot *cluster.Snapshot) bool {
	for i := range r.Offsets {
		topic, exists := snapshot.Topic(r.Offsets[i].Topic)
		if !exists {
			return false
		}
		id, list := partitionID{topic.ID, r.Offsets[i].Partition}, m.assigned
		if !list.has(id) {
			list = m.revoking
		}
		if at, found := list.find(id); !found || list[at].epoch > r.Generation {
			return false
		}
	}
	return true
}

// checkFetch allows a member to fetch offsets with its present epoch.
func (s *consumerMembers) checkFetch(memberID *string, epoch int32) error {
	if memberID == nil {
		return errUnknownMember
	}
	switch m := s.byID[*memberID]; {
	case m == nil:
		return errUnknownMember
	case m.epoch == epoch, m.mayHave(epoch):
		return nil
	case m.classic != nil:
		return errIllegalGeneration
	}
	return kerr.StaleMemberEpoch
}

// renewalBytes is about the size of one write that renews or copies offsets.
const renewalBytes = 128 << 10

// renewOffsets writes the offsets of subscribed topics again once they are older than a quarter of the
// retention. Kafka 3.9 and earlier releases of ours do not know consumer groups. If one of them takes over,
// it lets each offset expire by its commit time, and the consumers of an idle topic would lose their place.
//
// An offset stays as it is while another commit of its partition is under way, also in a transaction: the
// renewal would be later in the log, and so undo that commit.
func (g *group) renewOffsets(c *consumerMembership, now time.Time, fx *effects) {
	if !isDue(c.renewAt, now) {
		return
	}
	retention := g.limits.OffsetsRetention
	c.renewAt = now.Add(max(retention/16, time.Second))
	oldMS := now.Add(-retention / 4).UnixMilli()
	var commits []*Commit
	left := 0
	for tp, o := range g.offsets.committed.all() {
		if o.CommitMS > oldMS || o.ExpireMS != NoExpiry || !c.subscribed(tp.Topic) || g.offsets.unstable(tp) {
			continue
		}
		if left <= 0 {
			commits, left = append(commits, &Commit{Group: g.id, done: func() {}, timeMS: now.UnixMilli()}), renewalBytes
		}
		left -= recordOverhead + len(g.id) + len(tp.Topic) + len(o.Metadata)
		commits[len(commits)-1].add(tp, o.OffsetValue)
	}
	for _, commit := range commits {
		g.offsets.beginCommit(commit)
		fx.Write((*offsetsWrite)(commit))
	}
}
