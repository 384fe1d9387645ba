package group

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file removes committed offsets. A removal changes the memory at once, and writes tombstones to the log.

// expireOffsets removes the offsets whose retention is over (KIP-211), and returns how many. If
// the group has no members, it is deleted with its last offset.
func (g *group) expireOffsets(now time.Time, fx *effects) int {
	expired := g.expiredOffsets(now)
	g.removeOffsets(now, expired, fx)
	return len(expired)
}

// expiredOffsets returns the partitions whose offset's retention is over. The membership says when the
// retention begins. An offset does not expire while members subscribe to its topic, while a
// commit is being written, or while a mirror still keeps it up to date.
func (g *group) expiredOffsets(now time.Time) (list []protocol.TopicPartition) {
	startMS, retentionRuns := g.membership.retentionStart()
	if !retentionRuns {
		return nil
	}
	nowMS := now.UnixMilli()
	for tp, o := range g.offsets.committed.all() {
		since := startMS
		if since == NoTime { // the retention of each offset begins with its commit
			since = o.CommitMS
		}
		var over bool
		if o.ExpireMS == NoExpiry {
			over = nowMS-since >= g.limits.OffsetsRetention.Milliseconds()
		} else { // the commit had a retention time of its own
			over = nowMS >= o.ExpireMS
		}
		if !over || g.membership.subscribed(tp.Topic) {
			continue
		}
		isBeingCommitted := g.offsets.pendingCommits[tp].n != 0
		if !isBeingCommitted && !g.copies.preventsExpiry(tp) {
			list = append(list, tp)
		}
	}
	return list
}

// removeOffsets removes committed offsets, and those that wait for the end of their transaction.
// A group without members is deleted with its last offset.
func (g *group) removeOffsets(now time.Time, partitions []protocol.TopicPartition, fx *effects) {
	g.writeRemoval(g.removeFromMemory(now, partitions), fx)
}

// writeRemoval writes tombstones, and ends a group that has neither members nor offsets. It does not end a share group, whose
// offsets are at the share coordinators, or a busy group, which still has work to finish, such as records to write.
func (g *group) writeRemoval(t *tombstones, fx *effects) {
	if s := g.status(); s.state == Empty && s.kind != Share && !s.busy && g.offsets.empty() {
		g.end(t, fx)
	} else if !t.empty() {
		fx.Write(t)
	}
}

// removeFromMemory removes the partitions' offsets and copied offsets from memory, and returns the tombstones that the log
// needs.
func (g *group) removeFromMemory(now time.Time, partitions []protocol.TopicPartition) *tombstones {
	t := &tombstones{groupID: g.id, timeMS: now.UnixMilli()}
	// Go backwards for speed. The offsets of a topic are a sorted slice, and removing its last element moves no other element.
	for _, tp := range slices.Backward(partitions) {
		if g.offsets.remove(tp) {
			t.offsets = append(t.offsets, tp)
		}
		// During a drill a copied offset stays, because the end of the drill restores the offset from it.
		if found, exists := g.copies.get(tp); exists && found.State != CopyInDrill {
			g.copies.drop(tp, t)
		}
	}
	return t
}

// OffsetDeletion is a partition whose offset should be deleted, and the result.
type OffsetDeletion struct {
	protocol.TopicPartition
	Err error // set by [Coordinator.DeleteOffsets]
}

// deleteOffsets removes offsets, except those of topics that the members subscribe to. It is no
// error if an offset does not exist.
func (g *group) deleteOffsets(now time.Time, list []OffsetDeletion, fx *effects) error {
	switch s := g.status(); {
	case s.state == Dead, s.kind == Share, g.hidden():
		return kerr.GroupIDNotFound
	case s.state != Empty && s.protocolType != consumerProtocolType && s.kind != Streams:
		// The members are not consumers, so the coordinator cannot tell which topics they use.
		return kerr.NonEmptyGroup
	}
	var eligible []protocol.TopicPartition
	for i := range list {
		d := &list[i]
		if g.membership.subscribed(d.Topic) {
			d.Err = kerr.GroupSubscribedToTopic
			continue
		}
		eligible = append(eligible, d.TopicPartition)
	}
	if len(eligible) > 0 {
		g.removeOffsets(now, eligible, fx)
	}
	return nil
}
