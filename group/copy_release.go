package group

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// A mirror releases a copied offset so that the local offset can expire again: it deletes the copied offset, or sets its State to
// CopyReleased when the topic is no longer mirrored. This file makes the retention time of the local offset begin anew at the
// release.

// isRelease reports whether a change releases a copied offset that has so far kept the local offset from expiring.
func (c *copies) isRelease(change *CopyChange) bool {
	return (change.Action == ForgetCopy || change.State == CopyReleased) && c.preventsExpiry(change.TopicPartition)
}

// prepareRelease handles a change that releases a copied offset, and returns the change to write.
//
// The local offset may be so old that it would expire at once after the release. The write therefore commits it again, which
// restarts its retention. Kafka respects the new commit time too, if it becomes the coordinator.
func (w *copyWrite) prepareRelease(change CopyChange, local *offsets, copied *copies) CopyChange {
	tp := change.TopicPartition
	old, hasLocal := local.committed.get(tp)
	if !hasLocal || old.ExpireMS != NoExpiry {
		return change // there is no retention to restart: the local offset is missing, or has a fixed time of expiry
	}
	if local.unstable(tp) {
		return copied.postponeRelease(tp) // another commit is under way, and committing the old offset again would undo it
	}
	w.commit.add(tp, old.OffsetValue)
	return change
}

// postponeRelease returns a change that keeps the present copied offset unreleased. The caller of the write gets no error. A later
// round of the mirror finds the unreleased copied offset, and can release it then.
//
// The change also marks the copied offset as CopyDue: the source's offset has yet to replace the local one. That matters if
// mirroring resumes before the release, because the group may have moved its local offset by then.
func (c *copies) postponeRelease(tp protocol.TopicPartition) CopyChange {
	kept, _ := c.get(tp)
	kept.State = CopyDue
	return CopyChange{TopicPartition: tp, Copy: kept, Action: RememberCopy}
}

// resetEmptySince handles a write that releases a copied offset of an empty classic group. Committing again is not enough for such
// a group, because its retention period begins when it became empty. So that time, c.stateMS, is set to now.
func (g *group) resetEmptySince(now time.Time, w *copyWrite) {
	c, isClassic := g.membership.(*classicMembership)
	if !isClassic || c.state != Empty {
		return
	}
	for i := range w.changes {
		if g.copies.isRelease(&w.changes[i]) {
			c.stateMS = now.UnixMilli()
			if len(c.recordKeys()) > 0 { // the log has a metadata record of the group, which stores that time
				w.metadata = c.metadataWrite(now, nil) // nil: no new assignments
			}
			return
		}
	}
}
