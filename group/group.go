package group

import (
	"math"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
)

// group is one group: its committed offsets and its membership. The membership is replaced when the group changes its protocol,
// and the offsets stay.
type group struct {
	id     string
	limits *Limits

	offsets    offsets
	committers Committers // who has committed since the last call of TakeProgress
	copies     copies     // the copied offsets and settings
	membership membership // never nil
	dead       bool       // the group was deleted, or moved to another coordinator
	resigned   bool       // the group has moved to another coordinator; dead is then set too
	// leftovers are the keys of an earlier membership's records that may still be in the log.
	leftovers [][]byte

	freeMemory freeMemory // how many more bytes of memory the group may take in this step
}

func newGroup(id string, limits *Limits) *group {
	return &group{id: id, limits: limits, membership: noMembership{}, freeMemory: math.MaxInt}
}

// setMembership replaces the membership. Requests that wait in the old membership get
// kerr.RebalanceInProgress, and its records are deleted. The caller must write the records of the
// new membership afterwards, because the latest record decides what kind a loaded group is.
func (g *group) setMembership(now time.Time, next membership, fx *effects) {
	g.membership.close(errRebalancing, fx)
	if keys := g.takeRecordKeys(); len(keys) > 0 {
		fx.Write(&tombstones{groupID: g.id, membershipKeys: keys, timeMS: now.UnixMilli()})
	}
	g.membership = next
}

// setJournaledMembership is like setMembership, for a new membership that queues its records in a journal before it writes them.
// The tombstones for the old records go into that journal first, so that a single batch replaces the membership in the log.
func (g *group) setJournaledMembership(next membership, addToJournal func(key, value []byte), fx *effects) {
	g.membership.close(errRebalancing, fx)
	for _, key := range g.takeRecordKeys() {
		addToJournal(key, nil)
	}
	g.membership = next
}

// takeRecordKeys returns the keys of the records of the present membership and of earlier ones, and clears
// g.leftovers. The caller must delete these records.
func (g *group) takeRecordKeys() [][]byte {
	keys := append(g.leftovers, g.membership.recordKeys()...)
	g.leftovers = nil
	return keys
}

// status returns the status of the membership, or Dead.
func (g *group) status() status {
	if g.dead {
		return status{state: Dead}
	}
	return g.membership.status()
}

// The following methods make group a coordinator.StateMachine.

// Loaded is the first step after the group was read from the log.
func (g *group) Loaded(now time.Time, fx *effects) {
	g.offsets.topicRevision++           // tells the coordinator that the group's topics may have changed
	g.offsets.committed.resetProgress() // TakeProgress must not report the loaded commits as new
	if len(g.leftovers) > 0 {
		fx.Write(&tombstones{groupID: g.id, membershipKeys: g.leftovers, timeMS: now.UnixMilli()})
		g.leftovers = nil
	}
	g.membership.loaded(now, fx)
	g.maybeDowngrade(now, fx)
}

// Written is the step after a write has ended. base is the first offset of the batch that has the write.
func (g *group) Written(now time.Time, w coordinator.Write, base int64, err error, fx *effects) {
	switch w := w.(type) {
	case *offsetsWrite:
		commit := (*Commit)(w) // offsetsWrite is defined as a Commit, so that writing a commit needs no allocation
		g.offsets.commitWritten(commit, base, offsetCommitError(err))
		fx.Do(commit.asResponse())
	case *copyWrite:
		g.copiesWritten(now, w, base, offsetCommitError(err), fx)
	case *tombstones:
		g.keepKeysIfDeletionFailed(w, err)
		w.respond(err, fx)
	case *downgradeWrite:
		g.keepKeysIfDeletionFailed(&w.tombstones, err)
	default: // a write of the membership
		if !g.dead {
			g.membership.written(now, w, err, fx)
			g.maybeDowngrade(now, fx) // the conversion to a classic group waits until the membership's records are written
		}
	}
}

// keepKeysIfDeletionFailed takes the result of deleting an earlier membership's records. After a failure, a classic group tries
// again with the next change of its membership. For other groups, the records stay in the log until the next load finds them.
func (g *group) keepKeysIfDeletionFailed(w *tombstones, err error) {
	if err != nil && g.status().kind == Classic {
		g.leftovers = append(g.leftovers, w.membershipKeys...)
	}
}

func (g *group) Tick(now time.Time, fx *effects) {
	g.membership.tick(now, fx)
	// Consumer groups and streams groups commit their old offsets again from time to time, to keep them from expiring.
	if m, ok := g.membership.(reconcilingMembership); ok && m.beginRenewal(now) {
		g.renewOffsets(now, fx)
	}
}

// Resign responds to all waiting members with kerr.NotCoordinator.
func (g *group) Resign(_ time.Time, fx *effects) {
	g.membership.close(errNotCoordinator, fx)
	g.dead = true
	g.resigned = true
}

func (g *group) NextTick() time.Time {
	if g.dead {
		return time.Time{}
	}
	return g.membership.nextDeadline()
}

func (g *group) Dead() bool                     { return g.dead }
func (g *group) Usage() coordinator.Usage       { return coordinator.Usage{Bytes: int(g.size())} }
func (g *group) SetRoom(free coordinator.Usage) { g.freeMemory = freeMemory(free.Bytes) }

func (g *group) size() memorySize {
	return groupBytes + memorySize(len(g.id)) + g.offsets.size() + g.copies.memory + g.membership.size()
}
