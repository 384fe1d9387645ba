package replica

import (
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file truncates a follower's log where it differs from the leader's. r is the role, with its leader epoch, in which the
// follower fetches.

// beginFollowing prepares the log for the first fetch from a new leader. If the log has leader
// epochs, the fetch finds out where the logs diverge. Without them, only committed records are
// sure to be in the leader's log, so the log is truncated to the high watermark.
func (rep *replicator) beginFollowing(r *role) error {
	rep.lag.Store(0)
	rep.failing.Store(false)
	if _, ok := r.log.Metadata.LatestEpoch(); ok {
		return nil
	}
	return rep.inRole(r, func(log *commitlog.Log) error { return rep.setAsideAndTruncate(log, log.HighWatermark()) })
}

// applyDivergence truncates the log to the point where it diverges from the leader's. The parameter leader is the diverging epoch
// from the fetch response, with the offset at which it ends in the leader's log.
func (rep *replicator) applyDivergence(r *role, leader Divergence) error {
	return rep.inRoleThenNotify(r, func(log *commitlog.Log) error {
		return rep.truncateTo(log, r.leaderEpoch, divergingOffset(log, leader))
	})
}

// divergingOffset returns the offset at which applyDivergence truncates a log.
func divergingOffset(log *commitlog.Log, leader Divergence) int64 {
	epoch, end := log.Metadata.EndOffsetForEpoch(leader.Epoch)
	inThisLog := Divergence{epoch, end} // the same epoch, or the latest one before it, in this log
	return truncation(leader, inThisLog, log.EndOffset())
}

// applyOffsetReset brings the log within the bounds of the leader's log.
func (rep *replicator) applyOffsetReset(r *role, leaderStart, leaderEnd int64) error {
	return rep.inRoleThenNotify(r, func(log *commitlog.Log) error {
		d := resetOffset(leaderStart, leaderEnd, log.EndOffset())
		switch {
		case d.truncate: // the log ends after the leader's log
			return rep.truncateTo(log, r.leaderEpoch, d.offset)
		case d.startOver: // the leader has deleted all offsets of this log, so its records can simply be dropped
			return log.TruncateFullyAndStartAt(d.offset)
		}
		return nil
	})
}

// checkRestore returns an error if the restore guard refuses a truncation. After the cluster's metadata was restored from a backup,
// records that are older than the restore must not be removed just because the leader lacks them. An operator must decide.
func (rep *replicator) checkRestore(log *commitlog.Log, leaderEpoch int32, offset int64) error {
	guard := rep.shared.guards.restore
	first := max(offset, log.StartOffset()) // the first record to remove
	if guard == nil || first >= log.EndOffset() {
		return nil
	}
	return guard.CheckTruncation(rep.roleState.tp, log.Metadata.EpochAt(first), leaderEpoch)
}

// truncateTo truncates a follower's log, unless the restore guard refuses that.
func (rep *replicator) truncateTo(log *commitlog.Log, leaderEpoch int32, offset int64) error {
	if err := rep.checkRestore(log, leaderEpoch, offset); err != nil {
		return err
	}
	if err := log.Checker().VerifyEpochs(offset); err != nil { // a damaged list of epochs may be all that differs
		return err
	}
	// Compaction may have removed older records in favour of those that go now. The leader still has the older ones, so this
	// replica fetches the whole log again. That would not help a mirror that discards records, because its leader does so too.
	if log.Compactor.MayHaveUsed(offset) && !log.MirrorState().IsDiscarding() {
		offset = min(offset, log.StartOffset())
	}
	return rep.setAsideAndTruncate(log, offset)
}

// setAsideAndTruncate truncates a follower's log. If that removes committed records, it first saves them in a file ("sets them
// aside"), because they may exist nowhere else. The exception is a mirrored topic whose operator wants them discarded.
func (rep *replicator) setAsideAndTruncate(log *commitlog.Log, offset int64) error {
	if log.MirrorState().IsDiscarding() {
		return log.TruncateTo(offset)
	}
	// Records above this log's high watermark may be committed too: a follower learns the high watermark one fetch late, and after a
	// crash it only has the value of the last checkpoint. That matters only if the leader may lack committed records.
	setAllAside := rep.mayHaveBeenPassedOver(log)
	return log.SetAsideAndTruncateTo(offset, setAllAside)
}

// mayHaveBeenPassedOver reports whether an election may have chosen a leader with fewer committed records than this log. An unclean
// election can do that. An election can also pass over a log that is suspected of having lost records, and the suspicion may be
// wrong.
func (rep *replicator) mayHaveBeenPassedOver(log *commitlog.Log) bool {
	state, known := rep.shared.view.Snapshot().Partition(rep.roleState.tp)
	if known && state.AfterUnclean {
		return true
	}
	return rep.shared.doubts.of(log) != replicastatus.NoDoubt
}
