package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
)

// This file has the rules for the offsets of consumer groups and streams groups. Their members have epochs in place of
// generations, and a commit carries the member's epoch in its field Generation.

// firstCommitWithEpoch is the first version of OffsetCommit that members with epochs may use.
const firstCommitWithEpoch = 9

// checkCommitter checks that the sender of a commit is a member with the right epoch. A member's
// epoch can change while its commit is under way. A member with an older epoch may therefore commit
// the partitions that it has held ever since that epoch. hasHad reports this for one partition.
func (r *reconciler[T, M]) checkCommitter(c *Commit, hasHad func(M, *CommitOffset) bool) error {
	if c.Generation < 0 && len(r.members.byID) == 0 {
		return nil // a client that is no member, such as a tool, may commit while the group is empty
	}
	isTransactional := c.Producer != nil
	anonymous := c.Generation == NoGeneration && c.MemberID == "" && c.InstanceID == nil
	if anonymous && isTransactional {
		return nil // TxnOffsetCommit names no member before version 3
	}
	member, known := r.members.byID[c.MemberID]
	if !known {
		return errUnknownMember
	}
	hasHadAll := func() bool {
		for i := range c.Offsets {
			if !hasHad(member, &c.Offsets[i]) {
				return false
			}
		}
		return true
	}
	switch m := member.common(); {
	case !member.isClassic() && !isTransactional && c.Version < firstCommitWithEpoch:
		return kerr.UnsupportedVersion
	case c.Generation == m.epoch, m.mayHaveEpoch(c.Generation):
		// mayHaveEpoch accepts a later epoch that the previous coordinator may have given out without storing it.
		return nil
	case c.Generation < m.epoch && hasHadAll():
		return nil
	case member.isClassic(), isTransactional: // these clients do not know STALE_MEMBER_EPOCH
		return errIllegalGeneration
	}
	return kerr.StaleMemberEpoch
}

// checkFetch checks that the sender of an OffsetFetch is a member with the right epoch. Unlike checkCommitter, it accepts no
// older epoch.
func (r *reconciler[T, M]) checkFetch(memberID *string, epoch int32) error {
	if memberID == nil {
		return errUnknownMember
	}
	m, known := r.members.byID[*memberID]
	switch {
	case !known:
		return errUnknownMember
	case m.common().epoch == epoch, m.common().mayHaveEpoch(epoch):
		return nil
	case m.isClassic():
		return errIllegalGeneration
	}
	return kerr.StaleMemberEpoch
}
