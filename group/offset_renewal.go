package group

import (
	"time"
)

// largeWriteBytes is about the size of one write that renews or copies offsets.
const largeWriteBytes = 128 << 10

// renewOffsets commits the offsets of subscribed topics again once they are older than a quarter of
// the retention. The reason is that Kafka 3.9 does not know consumer groups and streams groups.
// If such a broker takes over, it expires each offset by its commit
// time, and the consumers of an idle topic would lose their position.
//
// An offset is skipped while it is "unstable": another commit of its partition is under way, or is in an open
// transaction. The renewal would come later in the log, and so undo that commit.
func (g *group) renewOffsets(now time.Time, fx *effects) {
	oldMS := now.Add(-g.limits.OffsetsRetention / 4).UnixMilli()
	var commits []*Commit
	bytesLeft := 0 // how many more bytes fit into the last of the commits
	for tp, o := range g.offsets.committed.all() {
		isRecent := o.CommitMS > oldMS
		hasOwnExpiry := o.ExpireMS != NoExpiry // its commit had a retention time, so it does not expire by its commit time
		if isRecent || hasOwnExpiry || !g.membership.subscribed(tp.Topic) || g.offsets.unstable(tp) {
			continue
		}
		if bytesLeft <= 0 {
			commits = append(commits, &Commit{Group: g.id, done: func() {}, timeMS: now.UnixMilli()})
			bytesLeft = largeWriteBytes
		}
		bytesLeft -= recordOverhead + len(g.id) + len(tp.Topic) + len(o.Metadata)
		commits[len(commits)-1].add(tp, o.OffsetValue)
	}
	for _, commit := range commits {
		g.offsets.beginCommit(commit)
		fx.Write(commit.asWrite())
	}
}

// beginRenewal reports whether renewOffsets is due. If so, it schedules the next renewal.
func (r *reconciler[T, M]) beginRenewal(now time.Time) bool {
	if !deadlinePassed(r.renewAt, now) {
		return false
	}
	// An offset is renewed when its age is a quarter of the retention. Check four times within that quarter.
	const checksPerRetention = 16
	r.renewAt = now.Add(max(r.limits.OffsetsRetention/checksPerRetention, time.Second))
	return true
}
