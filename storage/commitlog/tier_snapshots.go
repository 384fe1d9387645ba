package commitlog

import (
	"errors"
	"io/fs"
	"math"
	"slices"

	"github.com/gracchus-mq/gracchus/storage/producerstate"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// A tiered log needs a producer snapshot at the base offset of each segment. The snapshot is uploaded with the previous
// segment. Without it, the producers' state could be rebuilt only from batches that have left the disk. Each roll writes a
// snapshot, but a power loss, a full disk or an earlier compaction may have removed it. This file rebuilds missing snapshots.

// completeSnapshots writes the missing snapshots of a tiered log. Only its first call for a tiered log does any work. The
// files must be complete because a Kafka broker may take over the directory, and Kafka uploads nothing past a missing
// snapshot. The caller holds no lock.
func (t *Tier) completeSnapshots() {
	if !t.Enabled() {
		return
	}
	t.snapshotsChecked.Do(func() {
		if err := t.writeMissingSnapshots(); err != nil && !errors.Is(err, ErrClosed) {
			t.status.logger().Warn("cannot build the missing producer snapshots of a tiered log", "err", err)
		}
	})
}

func (t *Tier) writeMissingSnapshots() error {
	existing, err := t.producers.snapshots.list()
	if err != nil {
		return err
	}
	for _, s := range t.segments.list()[1:] { // the first segment has no earlier batches to rebuild a snapshot from
		if _, found := slices.BinarySearch(existing, s.base); found {
			continue
		}
		_, err := t.readOrRepairSnapshot(s.base)
		if err != nil && !errors.Is(err, errRemoved) { // a segment that was deleted meanwhile needs no snapshot
			return err
		}
	}
	return nil
}

// readOrRepairSnapshot returns the snapshot at a segment's base offset, and writes it if it is missing or damaged.
// Appends wait only for the write, and not while the snapshot is rebuilt. The caller holds no lock.
func (t *Tier) readOrRepairSnapshot(base int64) ([]byte, error) {
	t.syncMu.Lock()
	defer t.syncMu.Unlock()
	data, built, err := t.producers.stateAtSegmentBase(base)
	if err != nil {
		return data, err
	}
	if !built {
		return data, nil // the file is intact
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.status.checkOpen(); err != nil {
		return nil, err
	}
	// A full disk is no error: an upload needs only the data, and not the file.
	if err := t.producers.snapshots.writeDurably(base, data); err != nil && !vfs.IsNoSpace(err) {
		return nil, err
	}
	return data, nil
}

// makeSnapshotDurable writes or syncs the snapshot at a segment's base offset, if necessary. Retention calls it before it deletes
// the batches from which the snapshot could be rebuilt. The caller holds syncMu and mu, and syncs the directory afterwards.
func (p *Producers) makeSnapshotDurable(base int64) error {
	data, built, err := p.stateAtSegmentBase(base)
	switch {
	case err != nil:
		return err
	case built:
		return p.snapshots.writeDurably(base, data)
	case slices.Contains(p.snapshots.unsynced, base):
		return p.snapshots.sync(base)
	}
	return nil
}

// stateAtSegmentBase returns the producers' state at a segment's base offset. built is true if the state was rebuilt, because its
// file is missing or damaged. The error is errRemoved if no segment begins there. The caller holds syncMu.
func (p *Producers) stateAtSegmentBase(base int64) (data []byte, built bool, err error) {
	list := p.segments.list()
	if !hasSegmentAt(list, base) {
		return nil, false, errRemoved
	}
	i := indexOfSegment(list, base)
	return p.readOrReplayState(list[:i+1], base)
}

// stateInsideSegment returns the producers' state at s.NextOffset. It is for an upload in which s covers only the first batches
// of a segment. The caller holds no lock.
func (t *Tier) stateInsideSegment(s Sealed) ([]byte, error) {
	t.syncMu.Lock()
	defer t.syncMu.Unlock()
	list := t.segments.list()
	i := slices.Index(list, s.segment)
	if i < 0 {
		return nil, errRemoved
	}
	data, _, err := t.producers.readOrReplayState(list[:i+1], s.NextOffset)
	return data, err
}

// readOrReplayState returns the producers' state at an offset in the last segment of list. It searches backwards for a segment with
// an intact snapshot, and replays the batches from there to offset. If no segment has one, it replays from the first segment
// on. built is false if there is an intact snapshot exactly at offset. The caller holds syncMu.
func (p *Producers) readOrReplayState(list []*segment, offset int64) (data []byte, built bool, err error) {
	from := list[0].base
	var producers []producerstate.Producer
	for _, s := range slices.Backward(list) {
		content, err := p.snapshots.readFile(s.base)
		if err == nil {
			producers, err = producerstate.Decode(content)
		}
		missingOrDamaged := errors.Is(err, fs.ErrNotExist) || errors.Is(err, producerstate.ErrSnapshot)
		if missingOrDamaged {
			continue
		}
		if err != nil {
			return nil, false, err
		}
		if s.base == offset {
			return content, false, nil
		}
		from = s.base
		break
	}
	// No producer expires here. A log that later loads the snapshot drops the expired ones itself.
	const neverExpire, anyTime = math.MaxInt64, 0
	state := producerstate.New(neverExpire)
	state.Load(producers, from, anyTime)
	if err := p.replay(state, from, offset); err != nil {
		return nil, false, err
	}
	return state.Encode(), true, nil
}
