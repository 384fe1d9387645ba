package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// This file removes whole groups. A removal changes the memory at once, and writes tombstones to the log.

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
		if s.busy { // for example, a write is under way
			return errLoading // makes the client try again
		}
		g.erase(now, nil, fx)
		return nil
	case Dead:
		return kerr.GroupIDNotFound
	}
	return kerr.NonEmptyGroup
}

// erase carries out an operator's deletion of a group without members. It removes the offsets, and the copied offsets that are not in
// a drill. A drill needs them to restore the offsets when it ends.
//
// response runs when the tombstones are written. It must be nil for a group that may have no records, because nothing is written then.
func (g *group) erase(now time.Time, response durableResponse, fx *effects) {
	t := g.removeFromMemory(now, g.offsets.partitions()) // t collects the tombstones
	t.response = response
	g.copies.dropUnlessInDrill(t)
	g.end(t, fx)
}

// end ends a group without members. The group becomes Dead, or hidden if it still has copied offsets. end writes the tombstones t,
// and adds those for the records of g.membership.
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

// endIfUnused ends a group that has neither a membership nor offsets. Such a group was created only for a mirror's copied
// offsets or for a request that was then refused.
func (g *group) endIfUnused(now time.Time, fx *effects) {
	if g.membership == (noMembership{}) {
		g.removeOffsets(now, nil, fx) // removes no offset, but ends the group if it has none
	}
}
