package commitlog

import (
	"errors"
	"io/fs"
	"math"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/storage/producerstate"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// maxSnapshotBytes is the size of the largest snapshot that is read. It is the limit of a Java array, as in
// Kafka, and is enough for 46 million producers.
const maxSnapshotBytes = math.MaxInt32

// snapshots manages a log's producer snapshots. A snapshot file is named after an offset, and has the producers' state that results
// from all batches before that offset. The methods set dir.changed so that the log's next sync includes the directory. Only
// dropBefore syncs the directory itself.
type snapshots struct {
	*core

	mayExist atomic.Bool // false: the directory has no snapshot, and need not be listed
	// takeSnapshot writes a file only at an offset above coveredUpTo. coveredUpTo is the offset of the newest snapshot, or an offset
	// at which the state is known without a snapshot, such as the beginning of the first segment. It is guarded by the log's mu.
	coveredUpTo int64
	unsynced    []int64 // offsets of snapshots that are not durable; guarded by the log's mu
}

// write writes state as the snapshot at offset, which becomes the newest one. It leaves the sync for later. The caller holds mu.
func (sn *snapshots) write(offset int64, state []byte) error {
	sn.mayExist.Store(true)
	sn.dir.changed = true
	name := fileName(offset, snapshotSuffix)
	const syncNow = false
	if err := vfs.WriteFile(sn.dir.fs, sn.dir.join(name), state, syncNow); err != nil {
		sn.dir.remove(name) // the incomplete file is useless and takes space
		return err
	}
	sn.coveredUpTo = offset
	sn.unsynced = append(sn.unsynced, offset)
	return nil
}

// writeDurably writes a snapshot, which need not be the newest one. A crash never leaves a partial file. The content is
// durable at once, and the name after the directory's next sync. The caller holds mu.
func (sn *snapshots) writeDurably(offset int64, state []byte) error {
	sn.mayExist.Store(true)
	sn.dir.changed = true
	if err := vfs.ReplaceFile(sn.dir.fs, sn.dir.join(fileName(offset, snapshotSuffix)), state); err != nil {
		return err
	}
	sn.coveredUpTo = max(sn.coveredUpTo, offset)
	return nil
}

// markNeededAt makes the next takeSnapshot at this offset write a file, even if one exists. Offset 0 never needs a snapshot. The caller
// holds mu.
func (sn *snapshots) markNeededAt(offset int64) {
	sn.coveredUpTo = min(sn.coveredUpTo, max(offset-1, 0))
}

func (sn *snapshots) isMissing(offset int64) (bool, error) {
	_, err := sn.dir.fs.Stat(sn.dir.join(fileName(offset, snapshotSuffix)))
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	return false, err
}

// takeUnsynced returns the offsets of the snapshots that the caller must now sync. The caller
// holds mu.
func (sn *snapshots) takeUnsynced() (offsets []int64) {
	offsets = sn.unsynced
	sn.unsynced = nil
	return offsets
}

func (sn *snapshots) file(offset int64) *cachedFile {
	return newCachedFile(&sn.dir, offset, snapshotSuffix)
}

// sync makes a snapshot durable. It is no error if the snapshot was removed meanwhile. Any other error stops the log.
func (sn *snapshots) sync(offset int64) error {
	f := sn.file(offset)
	defer f.discard()
	if err := f.sync(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return sn.dir.status.fail("syncing a producer snapshot", err)
	}
	return nil
}

// list returns the offsets of all snapshots in ascending order.
func (sn *snapshots) list() ([]int64, error) {
	if !sn.mayExist.Load() {
		return nil, nil
	}
	entries, err := sn.dir.fs.ReadDir(sn.dir.join(""))
	if err != nil {
		return nil, err
	}
	var offsets []int64
	for _, e := range entries {
		if n, ok := parseFileName(e.Name()); ok && n.suffix == snapshotSuffix && n.state == "" {
			offsets = append(offsets, n.base)
		}
	}
	return offsets, nil
}

// firstUsable returns the lowest offset at which a snapshot can be used: the log has all batches
// from there on. That is the base offset of the first segment. It can be below the log start offset, because a producer's state
// outlives its deleted records.
func (sn *snapshots) firstUsable() int64 {
	if list := sn.segments.list(); len(list) > 0 {
		return list[0].base
	}
	return 0
}

// dropIf removes the snapshots for whose offset match returns true, and computes sn.coveredUpTo again from the others.
func (sn *snapshots) dropIf(match func(at int64) bool) error {
	offsets, err := sn.list()
	if err != nil {
		return err
	}
	sn.coveredUpTo = sn.firstUsable()
	for _, at := range offsets {
		if !match(at) {
			sn.coveredUpTo = max(sn.coveredUpTo, at)
			continue
		}
		if err := sn.drop(at); err != nil {
			return err
		}
	}
	return nil
}

func (sn *snapshots) drop(at int64) error {
	if err := sn.dir.remove(fileName(at, snapshotSuffix)); err != nil {
		return err
	}
	sn.dir.changed = true
	return nil
}

func (sn *snapshots) readFile(at int64) ([]byte, error) {
	return vfs.ReadFile(sn.dir.fs, sn.dir.join(fileName(at, snapshotSuffix)), maxSnapshotBytes)
}

func (sn *snapshots) read(at int64) ([]producerstate.Producer, error) {
	data, err := sn.readFile(at)
	if err != nil {
		return nil, err
	}
	return producerstate.Decode(data)
}

// dropBefore durably removes the producer snapshots below an offset, before compaction changes that part of the log. It runs
// without mu, so it must leave dir.changed and coveredUpTo alone.
//
// Such a snapshot may list a transaction as open, and compaction may remove that transaction's marker together with its last
// records. If the log were loaded from this snapshot, the transaction would seem open for ever. Without the snapshot, the
// producers' state is rebuilt from the batches. Kafka does not remove these snapshots.
func (sn *snapshots) dropBefore(offset int64) error {
	offsets, err := sn.list()
	if err != nil {
		return err
	}
	dropped := false
	for _, at := range offsets {
		if at >= offset {
			break
		}
		if err := sn.dir.remove(fileName(at, snapshotSuffix)); err != nil {
			return err
		}
		dropped = true
	}
	if !dropped {
		return nil
	}
	return sn.dir.syncOrFail()
}
