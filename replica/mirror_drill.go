package replica

import (
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// When a drill begins, the leader calls EndMirror, which appends abort markers for the copied transactions that are still open.

// EndOffsetBeforeDrill returns the log's end offset without the records of the drill. It changes nothing: the log is truncated to that
// offset later, when the drill ends. Call it after EndMirror, and before the first write of the drill.
//
// Usually the result is the end of the copied records, so that the abort markers and any gap are removed, too. But a
// log can also have records that were written in this cluster before the drill, after the copied ones. These must stay, so
// the result is then the log end offset.
func (l Leadership) EndOffsetBeforeDrill() (int64, error) {
	log, err := l.Log()
	if err != nil {
		return 0, err
	}
	r := l.partition.roleState.Load()
	// Copied batches keep the leader epochs of their source, which are all lower than those of this cluster.
	_, copiedEnd := r.endOfEpoch(mirrorconfig.LastCopiedEpoch(r.leaderEpoch))
	copiedEnd = max(copiedEnd, log.StartOffset())
	end := log.EndOffset()
	if copiedEnd < log.LocalStartOffset() { // the batches after the copy are in tiered storage and cannot be checked, so keep them
		return end, nil
	}
	onlyMarkers, err := hasOnlyMarkers(log, copiedEnd, end)
	if !onlyMarkers {
		return end, err
	}
	return copiedEnd, nil
}

// hasOnlyMarkers reports whether all batches between two offsets are control batches or gaps.
func hasOnlyMarkers(log *commitlog.Log, from, to int64) (bool, error) {
	for from < to {
		header, err := log.Reader.HeaderAt(from, to)
		if err != nil || header == nil || header.Magic() < 2 || !(header.IsControl() || header.IsGap()) {
			return false, err
		}
		from = header.LastOffset() + 1
	}
	return true, nil
}
