package storage

import (
	"io"
	"io/fs"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// watchedFile is a file in a log directory. Once the directory is offline, its operations fail without reaching the disk. They report
// their writes to dir.writes, which detects a disk that hangs. They pass their errors to check or checkAllowingFull, which take the
// directory offline. The further arguments of those calls are errors that do not count as a failure of the disk.
type watchedFile struct {
	vfs.File
	dirFS      *watchedFS
	hasRecords bool // true for a segment, false for an index or a checkpoint
}

// watchedOSFile is a watchedFile with a real file, which sendfile can use.
type watchedOSFile struct {
	watchedFile
	vfs.OSFiler
}

func (f *watchedFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.dirFS.dir.err(); err != nil {
		return 0, err
	}
	n, err := f.File.ReadAt(p, off)
	if err != nil {
		err = f.dirFS.check(err, io.EOF, fs.ErrClosed)
	}
	return n, err
}

func (f *watchedFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.dirFS.dir.err(); err != nil {
		return 0, err
	}
	write := f.dirFS.dir.writes.begin()
	n, err := f.File.WriteAt(p, off)
	took := f.dirFS.dir.writes.end(write)
	f.dirFS.dir.writeTimes.Observe(int64(took))
	if vfs.IsNoSpace(err) { // write again with space from the reserve, if this file may use it
		bytesToLeave, mayUse := f.reserveFloor() // a part of the reserve may be kept for more important writes
		if !mayUse {
			return n, f.dirFS.checkAllowingFull(err)
		}
		err = f.dirFS.withReserveAbove(bytesToLeave, func() error {
			n, err = f.File.WriteAt(p, off)
			return err
		})
	}
	if err != nil {
		err = f.dirFS.checkAllowingFull(err, fs.ErrClosed)
	}
	return n, err
}

// Sync syncs the file, and then the names in the log directory, so that the file's partition directory can be found after a power loss.
func (f *watchedFile) Sync() error {
	if err := f.dirFS.dir.err(); err != nil {
		return err
	}
	write := f.dirFS.dir.writes.begin()
	err := f.File.Sync()
	took := f.dirFS.dir.writes.end(write)
	f.dirFS.dir.syncTimes.Observe(int64(took))
	if err != nil {
		return f.dirFS.checkSync(err, fs.ErrClosed)
	}
	return f.dirFS.check(f.dirFS.syncNames())
}

// CopyRange implements vfs.RangeCopier. It reports no errors: vfs.Copy repeats what has failed with
// ReadAt and WriteAt, which find out whose disk has the fault.
func (f *watchedFile) CopyRange(off int64, src vfs.File, from, n int64) int64 {
	kernel, ok := f.File.(vfs.RangeCopier)
	if !ok || f.dirFS.dir.err() != nil {
		return 0
	}
	write := f.dirFS.dir.writes.begin()
	defer f.dirFS.dir.writes.end(write)
	return kernel.CopyRange(off, src, from, n)
}

// AllocateAhead implements vfs.AheadAllocator.
func (f *watchedFile) AllocateAhead(off, n int64) {
	if a, ok := f.File.(vfs.AheadAllocator); ok && f.dirFS.dir.err() == nil {
		write := f.dirFS.dir.writes.begin()
		defer f.dirFS.dir.writes.end(write)
		a.AllocateAhead(off, n)
	}
}

// FreeAhead implements vfs.AheadAllocator.
func (f *watchedFile) FreeAhead() {
	if a, ok := f.File.(vfs.AheadAllocator); ok && f.dirFS.dir.err() == nil {
		write := f.dirFS.dir.writes.begin()
		defer f.dirFS.dir.writes.end(write)
		a.FreeAhead()
	}
}

func (f *watchedFile) Truncate(size int64) error {
	if err := f.dirFS.dir.err(); err != nil {
		return err
	}
	err := f.dirFS.withReserve(func() error { return f.File.Truncate(size) })
	return f.dirFS.checkAllowingFull(err, fs.ErrClosed)
}

func (f *watchedFile) Allocate(size int64) error {
	if err := f.dirFS.dir.err(); err != nil {
		return err
	}
	err := f.dirFS.track(func() error { return f.File.Allocate(size) })
	return f.dirFS.checkAllowingFull(err, fs.ErrClosed)
}

func (f *watchedFile) Size() (int64, error) {
	if err := f.dirFS.dir.err(); err != nil {
		return 0, err
	}
	n, err := f.File.Size()
	return n, f.dirFS.check(err, fs.ErrClosed)
}

// Close always closes the file. Data that was not synced was never promised to be durable, so
// an error does not take the directory offline.
//
// Close does not wait for a directory that hangs. The cache of open files is shared, so a caller that works on a healthy directory
// may have to close this file to make room.
func (f *watchedFile) Close() error {
	if f.dirFS.dir.Hangs() {
		go f.File.Close()
		return nil
	}
	return f.File.Close()
}
