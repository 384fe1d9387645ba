package commitlog

import (
	"errors"

	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// dropStraySnapshots is a step of loading a log. Like Kafka, it removes the producer snapshots that belong to no segment. After a crash
// it also removes damaged ones.
func (ld *loader) dropStraySnapshots() error {
	l := ld.log
	offsets, err := l.Producers.snapshots.list()
	if err != nil {
		return err
	}
	for _, at := range offsets {
		if !ld.options.Clean && at == ld.options.RecoveryPoint {
			l.Flusher.lastCheckpointOffset = at // Flusher.Checkpoint has written this snapshot, and its next call replaces it
		}
		keep, err := ld.checkSnapshot(at, offsets[len(offsets)-1])
		if err != nil {
			return err
		}
		if keep {
			continue
		}
		if err := l.Producers.snapshots.drop(at); err != nil {
			return err
		}
	}
	return nil
}

// checkSnapshot decides whether the snapshot at an offset stays. newest is the offset of the log's newest snapshot.
func (ld *loader) checkSnapshot(at, newest int64) (keep bool, err error) {
	list := ld.log.segments.list()
	atSegmentBase := hasSegmentAt(list, at)
	// A clean stop writes a snapshot at the end of the log. It is the newest one, and lies in the last segment or beyond.
	mayBeAtLogEnd := at == newest && len(list) > 0 && at >= list[len(list)-1].base
	if ld.options.Clean {
		return atSegmentBase || mayBeAtLogEnd, nil
	}
	// After a crash, the snapshots that may not be durable are verified.
	recoveryPoint := ld.options.RecoveryPoint
	switch {
	case mayBeAtLogEnd:
		// Verify it even below the recovery point. After a loss of records, an earlier load may have written a snapshot at the log's
		// new end offset, which is below that point.
		return ld.verifySnapshot(at)
	case at == recoveryPoint: // the recovery begins with this state, even in the middle of a segment
		return ld.verifySnapshot(at)
	case atSegmentBase && at > recoveryPoint:
		return ld.verifySnapshot(at)
	default:
		return atSegmentBase, nil
	}
}

// verifySnapshot reads a snapshot that may not be durable. If it is intact, it is listed for the log's next sync.
func (ld *loader) verifySnapshot(offset int64) (intact bool, err error) {
	sn := &ld.log.Producers.snapshots
	_, err = sn.read(offset)
	if errors.Is(err, producerstate.ErrSnapshot) { // its content is damaged
		return false, nil
	}
	if err != nil {
		return false, err
	}
	sn.unsynced = append(sn.unsynced, offset)
	return true, nil
}
