package storage

import (
	"path/filepath"
	"strings"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/journal"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file decides which operations get some of the reserve when the disk is full.

// withReserve runs op, which changes the directory. While op finds no space, it releases a part of the reserve and runs op again.
func (w *watchedFS) withReserve(op func() error) error { return w.withReserveAbove(0, op) }

// withReserveAbove is like withReserve, but never shrinks the reserve below floor, which is in bytes.
func (w *watchedFS) withReserveAbove(floor int64, op func() error) error {
	write := w.dir.writes.begin()
	defer w.dir.writes.end(write)
	for {
		err := op()
		if !vfs.IsNoSpace(err) {
			return err
		}
		released := w.dir.space.shrinkReserve(err, floor)
		if !released {
			return err
		}
	}
}

// reserveFloor returns how many bytes of the reserve a write to the file must leave, and whether it is allowed to use any.
//   - A file without records is allowed to use all of it, except for the journal. A sync can replace that, and needs no space.
//   - A compaction is allowed to use a part, because it needs space before it can free more.
//   - Other writes of records get none here. After a failed append, the log itself asks for a part of the reserve, depending on the
//     priority of the append (diskSpace.Release).
func (f *watchedFile) reserveFloor() (floor int64, mayUse bool) {
	if !f.hasRecords {
		return 0, filepath.Base(f.Name()) != journal.FileName
	}
	if isCompaction := strings.HasSuffix(f.Name(), ".cleaned"); !isCompaction {
		return 0, false
	}
	// Each priority of appends has a floor, and Draining is the lowest priority that may use the reserve at all. A compaction gets
	// the same floor, so that it leaves the parts for the more important appends untouched.
	const lowestWithReserve = commitlog.Draining
	return f.dirFS.dir.space.floor(lowestWithReserve), true
}

// holdsRecords reports whether a file has records. Only such files are large enough to use up the reserve. They are:
//   - a segment's log file,
//   - the file that compaction writes to replace it (.cleaned),
//   - an unfinished file of records that are set aside.
func holdsRecords(name string) bool {
	return filepath.Ext(strings.TrimSuffix(name, ".cleaned")) == ".log" || strings.HasSuffix(name, asideSuffix+unfinishedSuffix)
}
