package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// This file removes whole groups. A removal changes the memory at once, and writes tombstones to the log.
//
// A mirror stores copies of a group's offsets in another cluster (g.copies). A group that has nothing but such copies is hidden: it
// stays in memory, but for clients it does not exist.

// delete deletes a group without members, with all its offsets.
func (g *group) delete(now time.Time, fx *effects) error {
	if g.hidden() {
		return kerr.GroupIDNotFound
	}
	switch s := g.status(); s.state {
	case Empty:
		if s.kind == Share {
			return ErrShareGroup // tells the caller to use Shares.Delete
		}
		if s.busy {
			return errLoading // makes the client try again
		}
		g.erase(now, fx)
		return nil
	case Dead:
		return kerr.GroupIDNotFound
	}
	return kerr.NonEmptyGroup
}

// erase removes all offsets and copies of a group that has no members, and ends the group.
// It is for a deletion by an operator. Copies stay during a drill (a test of a fail-over), whose end restores the offsets from them.
func (g *group) erase(now time.Time, fx *effects) {
	t := g.removeFromMemory(now, g.offsets.partitions())
	g.dropCopies(t) // the copies of partitions that had no offset here, and the copied settings
	g.end(t, fx)
}

// end ends a group without members. The group becomes Dead, or hidden if mirrors still have copies
// of it. end writes the tombstones t together with those of the membership.
func (g *group) end(t *tombstones, fx *effects) {
	t.membershipKeys = g.takeRecordKeys()
	g.dead = g.copies.empty()
	if !g.dead {
		g.membership = noMembership{}
	}
	if !t.empty() {
		fx.Write(t)
	}
}

// endIfUnused ends a group that has neither a membership nor offsets. Such a group was created only
// for a mirror's copies or for a request that was then refused.
func (g *group) endIfUnused(now time.Time, fx *effects) {
	if g.membership == (noMembership{}) {
		g.removeOffsets(now, nil, fx) // removes no offset, but ends the group if it has none
	}
}
