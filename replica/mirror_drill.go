package replica

import (
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// EndBeforeDrill returns the offset to which the end of a drill must truncate the log. Call it after EndMirror, and before
// the first write of the drill.
//
// That is the end of the copy, so the markers of EndMirror go away, too. But a diverged log can have older records of this
// cluster after its copy. Such a log keeps everything.
func (l Leadership) EndBeforeDrill() (int64, error) {
	log, err := l.Log()
	if err != nil {
		return 0, err
	}
	r := l.partition.role.Load()
	_, copied := r.endOfEpoch(mirrorconfig.LastCopiedEpoch(r.leaderEpoch))
	copied, end := max(copied, log.StartOffset()), log.EndOffset()
	if copied < log.LocalStartOffset() {
		return end, nil
	}
	onlyMarkers, err := hasOnlyMarkers(log, copied, end)
	if !onlyMarkers {
		return end, err
	}
	return copied, nil
}

func hasOnlyMarkers(log *commitlog.Log, from, to int64) (bool, error) {
	for from < to {
		header, err := log.Reader.HeaderAt(from, to)
		if err != nil || header == nil || header.Magic() < 2 || !header.IsControl() {
			return false, err
		}
		from = header.LastOffset() + 1
	}
	return true, nil
}
