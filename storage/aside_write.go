package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// asideCopyStep is how many bytes are copied and synced at a time. One large write would look like a disk that hangs.
const asideCopyStep = 16 << 20

// asideWriter sets aside the committed records that truncations remove from the logs of a directory. A full disk is no error
// for it: the truncation must go on, even if the records are lost. It implements commitlog.Aside, and is safe for concurrent
// use.
type asideWriter struct{ dir *directory }

// Begin implements commitlog.Aside. It writes the high watermarks to their checkpoint file. If a crash interrupts the
// truncation, the broker then still knows which records were committed, and sets them aside at the next attempt.
func (w asideWriter) Begin() error {
	err := w.dir.checkpoints.update(highWatermarks)
	if vfs.IsNoSpace(err) {
		return nil
	}
	return err
}

// Copy implements commitlog.Aside. It saves the batches that begin at a position of a segment file.
func (w asideWriter) Copy(batches commitlog.Removed, from vfs.File, position int64) error {
	f := w.dir.aside.newFile(batches)
	err := w.copy(f, from, position)
	return w.finish(f, err)
}

// Move implements commitlog.Aside. It saves a whole segment file, by a rename if possible.
func (w asideWriter) Move(batches commitlog.Removed, path string) error {
	f := w.dir.aside.newFile(batches)
	err := w.dir.fs.renameIfSameDisk(path, f.Path)
	if errors.Is(err, syscall.EXDEV) { // the partition's directory is a symbolic link to another disk
		err = w.copyFile(f, path)
	}
	return w.finish(f, err)
}

// finish makes the name of a new file durable, and lists and logs the file. err is the result of creating the file.
func (w asideWriter) finish(f AsideFile, err error) error {
	logger := w.dir.logger.With("partition", f.Partition.String(), "first", f.First, "last", f.Last, "bytes", f.Bytes)
	if vfs.IsNoSpace(err) && f.Damaged {
		logger.Warn("no room to set damaged bytes aside", "dir", w.dir.path, "err", err)
		return nil
	}
	if vfs.IsNoSpace(err) {
		logger.Error("no room to set aside the records that a truncation below the high watermark removes: this replica loses them",
			"dir", w.dir.path, "err", err)
		return nil
	}
	if err != nil {
		return err
	}
	if err := w.dir.fs.SyncDir(w.dir.path); err != nil {
		return err
	}
	w.dir.aside.add(f)
	if f.Damaged {
		logger.Warn("set damaged bytes aside", "file", f.Path, "until", f.Expires().Format(time.RFC3339))
		return nil
	}
	logger.Warn("set aside the records that a truncation below the high watermark removes; read them with: gracchus log dump "+f.Path,
		"until", f.Expires().Format(time.RFC3339))
	return nil
}

func (w asideWriter) copyFile(f AsideFile, path string) error {
	from, err := w.dir.fs.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer from.Close()
	return w.copy(f, from, 0)
}

// copy writes the batches at a position of from to a temporary file, and then renames that file to f.Path. It does not begin a
// copy that would fill the disk. A full disk would stop producers, and cause the removal of files that were set aside earlier.
func (w asideWriter) copy(f AsideFile, from vfs.File, position int64) error {
	if free := w.dir.space.freeBytes(); free >= 0 && free < f.Bytes+minHeadroom { // free is −1 if it is unknown
		return fmt.Errorf("%d bytes are free: %w", free, vfs.ErrNoSpace)
	}
	unfinished := f.Path + unfinishedSuffix
	err := w.write(unfinished, from, position, f.Bytes)
	if err == nil {
		err = w.dir.fs.Rename(unfinished, f.Path)
	}
	if err == nil {
		return nil
	}
	// The copy has failed, so remove the temporary file.
	if removeErr := w.dir.fs.Remove(unfinished); removeErr != nil && !errors.Is(removeErr, fs.ErrNotExist) {
		return removeErr
	}
	return err
}

// write creates a file with n bytes of another one, and makes its content durable.
func (w asideWriter) write(path string, from vfs.File, position, n int64) error {
	to, err := w.dir.fs.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	defer to.Close()
	for done := int64(0); done < n; done += asideCopyStep {
		if err := vfs.Copy(to, done, from, position+done, min(n-done, asideCopyStep)); err != nil {
			return err
		}
		if err := to.Sync(); err != nil {
			return err
		}
	}
	return nil
}
