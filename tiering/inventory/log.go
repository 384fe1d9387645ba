package inventory

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
)

// This file works out a partition's log from a bucket alone. A Segment's End is its last offset.
//
// The uploads may come from several leaders, and after an unclean election they contradict each other. The newest segment decides. Its
// list of leader epochs is the lineage. A record of an older segment belongs to the log if that segment and the lineage give it the
// same epoch. lineage.LastShared returns the offset of a segment's last such record, or −1.

// Log is the newest part of a partition's records that a bucket has without a missing range.
type Log struct {
	Start, Next int64                // its first offset, and the one after its last; both are 0 without a usable segment
	Segments    []*remote.Segment    // they may overlap
	Skipped     map[Reason][]*Upload // the uploads that are no part of the log
	Gap         int64                // the first missing offset below Start, if Skipped has segments below a missing range

	// The state at Next.
	Epochs, Snapshot  []byte // the files leader-epoch-checkpoint and producer snapshot
	HighestEpoch      int32
	HighestProducerID int64
	Open              []producerstate.Producer // the producers with an open transaction

	uploads []*Upload
	lineage remote.Lineage
}

// Reason says why an upload is no part of a log.
type Reason string

// The reasons.
const (
	Incomplete Reason = "incomplete" // it has no manifest: its upload or its deletion was interrupted
	Unreadable Reason = "unreadable" // its objects are damaged; Upload.Damage says how
	Deleted    Reason = "deleted"    // it ends below the log start offset
	Diverged   Reason = "diverged"   // a later leader did not have its records
	BelowGap   Reason = "below-gap"  // the records that follow it are missing
)

// Logs returns the log of each partition that has uploads. A partition's uploads must be sorted by their first offset, as the listing
// of the bucket returns them. Call ReadManifests first.
func Logs(ctx context.Context, store *objects.Store, uploads []*Upload) (map[remote.Partition]*Log, error) {
	logs := map[remote.Partition]*Log{}
	for _, u := range uploads {
		if logs[u.Partition] == nil {
			logs[u.Partition] = &Log{Skipped: map[Reason][]*Upload{}}
		}
		logs[u.Partition].uploads = append(logs[u.Partition].uploads, u)
	}
	err := inParallel(ctx, slices.Collect(maps.Values(logs)), func(ctx context.Context, l *Log) error {
		if err := l.findEnd(ctx, store); err != nil {
			return err
		}
		l.findStart()
		l.classifyUploads()
		return nil
	})
	return logs, err
}

// complete returns the uploads that have a Segment. An upload loses its Segment when it is found to be damaged.
func (l *Log) complete() []*Upload {
	return slices.DeleteFunc(slices.Clone(l.uploads), func(u *Upload) bool { return u.Segment == nil })
}

// findEnd sets Next and the state there from the last segment of the newest leader epoch. After an unclean election, this is not
// always the segment with the highest offset. If that segment is damaged, findEnd tries the one before it, and so on.
func (l *Log) findEnd(ctx context.Context, store *objects.Store) error {
	lastEpoch := func(u *Upload) int32 { return u.Segment.Epochs[len(u.Segment.Epochs)-1].Epoch }
	candidates := l.complete()
	slices.SortStableFunc(candidates, func(a, b *Upload) int {
		return cmp.Or(cmp.Compare(lastEpoch(a), lastEpoch(b)), cmp.Compare(a.Segment.End, b.Segment.End),
			cmp.Compare(a.Segment.EventTimestamp, b.Segment.EventTimestamp))
	})
	for _, u := range slices.Backward(candidates) {
		l.HighestEpoch = max(l.HighestEpoch, lastEpoch(u)) // also if u turns out to be damaged, because its epoch has been used
		// If the objects are damaged, this sets u.Damage and returns no error.
		if err := u.withRetries(ctx, func() error { return l.readState(ctx, store, u.Segment) }); err != nil {
			return err
		}
		if u.Damage == nil {
			return nil
		}
	}
	return nil
}

// readState downloads the leader epochs and the producer snapshot of the last segment, and sets the state from them.
func (l *Log) readState(ctx context.Context, store *objects.Store, last *remote.Segment) error {
	m, err := store.Manifest(ctx, last)
	if err != nil {
		return err
	}
	checkpoint, err := store.ReadIndex(ctx, last, m, objects.Epochs)
	if err != nil {
		return err
	}
	snapshot, err := store.ReadIndex(ctx, last, m, objects.Snapshot)
	if err != nil {
		return err
	}
	if err := l.setState(last, checkpoint, snapshot); err != nil {
		return fmt.Errorf("its indexes: %w: %w", objects.ErrDamaged, err)
	}
	return nil
}

// setState sets the state at the end of the log from its last segment. It changes nothing if it returns an error.
func (l *Log) setState(last *remote.Segment, checkpoint, snapshot []byte) error {
	epochs, err := commitlog.ParseEpochs(checkpoint)
	if err != nil {
		return err
	}
	next := last.End + 1
	lineage := remote.Lineage{Epochs: epochs, End: next} // unlike a Segment's End, a Lineage's End is exclusive
	if lineage.LastShared(last) != last.End {
		return fmt.Errorf("the leader epochs do not match the manifest at offset %d", last.End)
	}
	// Check that a local log could continue at next with these epochs and this snapshot.
	assumedLogStart := last.End // the real start is not known yet
	if err := commitlog.CheckStartAt(next, assumedLogStart, checkpoint, snapshot); err != nil {
		return err
	}
	producers, err := producerstate.Decode(snapshot)
	if err != nil {
		return err
	}
	l.lineage = lineage
	l.Next = next
	l.Epochs = checkpoint
	l.Snapshot = snapshot
	l.HighestEpoch = max(l.HighestEpoch, epochs[len(epochs)-1].Epoch)
	for _, p := range producers {
		l.HighestProducerID = max(l.HighestProducerID, p.ID)
		if p.TxnFirstOffset >= 0 {
			l.Open = append(l.Open, p)
		}
	}
	return nil
}

// findStart sets Start. It walks back from the end for as long as the segments belong to the log's leader epochs (its lineage) and
// leave no missing range. The lineage begins at the log start offset that the partition had at the last upload, so records that were
// deleted before then stay deleted.
func (l *Log) findStart() {
	l.Start = l.Next
	for _, u := range slices.Backward(l.complete()) { // the uploads are sorted by their first offset
		last := l.lineage.LastShared(u.Segment)
		belongsToLog := last >= 0
		adjoins := last >= l.Start-1 // it reaches the range that has been found so far
		if belongsToLog && adjoins {
			// Only the offsets for which both the segment and the lineage have an epoch are usable.
			firstUsable := max(u.Start, u.Segment.Epochs[0].Start, l.lineage.Epochs[0].Start)
			l.Start = min(l.Start, firstUsable)
		}
	}
}

// classifyUploads puts each upload into Segments or Skipped.
func (l *Log) classifyUploads() {
	for _, u := range l.uploads {
		reason := l.whySkipped(u)
		if reason == "" {
			l.Segments = append(l.Segments, u.Segment)
			continue
		}
		l.Skipped[reason] = append(l.Skipped[reason], u)
		if reason == BelowGap {
			l.Gap = max(l.Gap, l.lineage.LastShared(u.Segment)+1)
		}
	}
}

// whySkipped returns why an upload is no part of the log, or "" if it is. If findEnd has found no lineage, every upload is damaged
// or has no Segment, so that the first two cases apply.
func (l *Log) whySkipped(u *Upload) Reason {
	switch {
	case u.Damage != nil:
		return Unreadable
	case u.Segment == nil:
		return Incomplete
	case u.Segment.End < l.lineage.Epochs[0].Start:
		return Deleted
	}
	switch last := l.lineage.LastShared(u.Segment); {
	case last < 0:
		return Diverged
	case last < l.Start:
		return BelowGap
	}
	return ""
}
