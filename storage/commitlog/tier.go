package commitlog

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/storage/remote"
)

// ErrRemote means that an offset belongs to the log, but only remote storage has its record.
var ErrRemote = errors.New("the offset is in remote storage")

// Tier is the part of a log that tiered storage uses. It hands out sealed segments, and learns which ones have been uploaded.
// Tier never accesses remote storage.
type Tier struct {
	*core
	metadata  *Metadata
	producers *Producers
	appender  *appender

	snapshotsChecked sync.Once // the search for missing producer snapshots runs only once; see completeSnapshots
	// epochsRetryOffset is 0 until Tier.CompleteEpochs finds batches whose leader epochs do not ascend. From then on, it is the log
	// start offset at which that method may try again.
	epochsRetryOffset atomic.Int64
}

// Enabled reports whether the log is tiered. That is so if remote.storage.enable is set, or if some records are still only in
// remote storage.
func (t *Tier) Enabled() bool { return t.tierState.enabled() }

// Lineage returns the leader epochs and the end offset. It never waits for the disk.
func (t *Tier) Lineage() remote.Lineage {
	allEpochs, end := t.metadata.epochsAndEnd()
	// While an append or a truncation is under way, an epoch may begin after the end offset. Such epochs are left out.
	epochs := epochsBelow(allEpochs, end+1)
	return remote.Lineage{Epochs: exportEpochs(epochs), End: end}
}

// Uploaded returns the highest offset that is known to be in remote storage, or −1. A restart forgets it.
func (t *Tier) Uploaded() int64 { return t.offsets.tierUploadedEnd.Load() - 1 }

// SetUploaded notes that remote storage has all records up to offset, so that retention may delete their
// segments. epoch is the leader epoch of that record. The call is ignored if the log does not have the
// record, because it was truncated meanwhile.
func (t *Tier) SetUploaded(offset int64, epoch int32) {
	o := &t.offsets
	o.hwMu.Lock()
	defer o.hwMu.Unlock()
	beforeLocalRecords := offset < o.localStart() // then there is no local record whose epoch could be compared
	if beforeLocalRecords || (offset < o.end.Load() && t.metadata.EpochAt(offset) == epoch) {
		o.tierUploadedEnd.Store(max(offset+1, 0))
	}
}

// Backlog describes the local records that are not in remote storage yet.
type Backlog struct {
	Segments    int   // the sealed segments that are not empty
	SealedBytes int64 // the size of these sealed segments
	// Since is when the oldest of these segments was sealed, or loaded at the broker's start. It is zero if there is none.
	Since time.Time
	// Unstable means that the oldest one cannot be uploaded yet, because it reaches above the last stable offset.
	Unstable bool
	// LocalOnlyBytes is SealedBytes plus the size of the active segment. A segment that is partly uploaded counts as a whole.
	LocalOnlyBytes int64
	Base           int64 // where the LocalOnlyBytes begin: a segment's base offset, or the next offset to upload if there are none
}

// Backlog returns what remains to be uploaded. It never waits for the disk.
func (t *Tier) Backlog() Backlog {
	var b Backlog
	all := t.segments.list()
	from := max(t.offsets.tierUploadedEnd.Load(), t.offsets.start.Load())
	localOnly := segmentsFrom(all, from)
	sealed, active := localOnly[:len(localOnly)-1], localOnly[len(localOnly)-1]
	for i, s := range sealed {
		if s.size.Load() == 0 { // an empty segment needs no upload of its own: that of the next segment covers its offsets
			continue
		}
		if b.Segments == 0 {
			b.Since = time.UnixMilli(s.rolledMS.Load())
			b.Unstable = localOnly[i+1].base > t.producers.lastStableOffset()
		}
		b.Segments++
		b.SealedBytes += s.size.Load()
	}
	b.LocalOnlyBytes = b.SealedBytes
	b.Base = from
	if from < t.offsets.end.Load() { // otherwise everything is uploaded, and the active segment adds nothing
		b.LocalOnlyBytes += active.size.Load()
		b.Base = localOnly[0].base
	}
	return b
}

// RollIfOlder seals the active segment if it got its first batch at least age ago, so that it can be uploaded. If the segment
// had batches when the broker started, its age counts from the last write before that start. Errors wrap
// kerr.KafkaStorageError.
func (t *Tier) RollIfOlder(age time.Duration, now time.Time) error {
	if t.segments.active().size.Load() == 0 { // spares an empty segment the lock; the check is repeated under it
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.status.checkOpen(); err != nil {
		return err
	}
	if s := t.segments.active(); s.size.Load() == 0 || now.Sub(time.UnixMilli(s.firstAppendMS)) < age {
		return nil
	}
	return t.appender.roll(t.offsets.end.Load())
}
