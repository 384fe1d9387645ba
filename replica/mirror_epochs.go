package replica

import "github.com/gracchus-mq/gracchus/config/mirrorconfig"

// Copied batches keep the source's leader epochs. The controller puts the epoch of the leader here far above those, so a
// batch's epoch shows in which cluster it was written. For example:
//
//	      7   the source's epoch
//	 50,007   LastCopiedEpoch, halfway between: batches up to this epoch count as copied
//	100,007   this leader's epoch, EpochDistance above the source's
//
// The log lists this leader's own epoch only after the copy has ended.

// isCopied reports whether an offset of a mirror's topic came from the source.
func (r *role) isCopied(offset int64) bool {
	return r.log.Metadata.EpochAt(offset) <= mirrorconfig.LastCopiedEpoch(r.leaderEpoch)
}

// isSourceTransaction reports whether the open transaction that begins at this offset was copied from the source.
func (r *role) isSourceTransaction(firstOffset int64) bool {
	epoch := r.log.Metadata.EpochAt(firstOffset)
	if r.log.MirrorState().IsCopy() {
		return r.isCopied(firstOffset)
	}
	// The copy has ended, perhaps long ago. Its open transactions were aborted then, but an unclean election can lose an abort
	// marker. So the epoch still decides, except in two cases in which a transaction of this cluster would look copied too:
	//
	//   - Its first record is deleted, so that its epoch is −1.
	//   - A restore of the metadata has raised the leader epoch far above it. A copied batch lies only about one EpochDistance below
	//     the leader epoch, so twice that distance points to a restore.
	isDeleted := epoch < 0
	isBeforeRestore := r.leaderEpoch-epoch >= 2*mirrorconfig.EpochDistance
	if isDeleted || isBeforeRestore {
		return false
	}
	return r.isCopied(firstOffset)
}

// MirroredEnd returns the end of the committed records that came from the source: the end of the last copied epoch, but at most
// the high watermark.
func (l Leadership) MirroredEnd() int64 {
	r := l.partition.roleState.Load()
	if r.log == nil {
		return 0
	}
	_, end := r.endOfEpoch(mirrorconfig.LastCopiedEpoch(r.leaderEpoch))
	return min(max(end, 0), r.log.HighWatermark())
}

// endOfEpoch is like EndOffsetForEpoch: it returns the latest epoch that is not above the given one, and its end offset, or −1
// for both. But it also works while a leader's log does not list the leader's own epoch, as during a copy. Suppose that the log
// lists epochs up to 7 and ends at 500, and the leader's epoch is 100,007:
//
//	epoch          result
//	7 to 100,006   7, 500
//	100,007        100,007, 500
func (r *role) endOfEpoch(epoch int32) (int32, int64) {
	found, end := r.log.Metadata.EndOffsetForEpoch(epoch)
	leaderMustKnowEpoch := r.isAssignedLeader && epoch >= 0 && epoch <= r.leaderEpoch
	if found >= 0 || !leaderMustKnowEpoch {
		return found, end
	}
	// The look-up has failed because the given epoch is above all epochs that the log lists.
	logEnd := r.log.EndOffset()
	latestListed, hasEpochs := r.log.Metadata.LatestEpoch()
	if !hasEpochs || epoch == r.leaderEpoch {
		return epoch, logEnd
	}
	// latestListed is normally below epoch. It can be above if an append has added epochs since the first look-up.
	return r.log.Metadata.EndOffsetForEpoch(min(epoch, latestListed))
}

// withSourceEpoch corrects the leader epoch in a ListOffsets result for a client of a mirror's topic. It replaces this
// leader's epoch by the epoch of the previous record. Clients order their positions by epoch first, and the
// records that are still to be copied have lower epochs than this leader.
func (r *role) withSourceEpoch(req ListOffsetsRequest, o ListedOffset) ListedOffset {
	if req.Client && r.log.MirrorState().ExpectsSource() && o.LeaderEpoch > mirrorconfig.LastCopiedEpoch(r.leaderEpoch) {
		o.LeaderEpoch = r.log.Metadata.EpochAt(o.Offset - 1)
	}
	return o
}
