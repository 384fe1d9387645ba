package vfstest

import (
	"errors"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// memFile is an open file of a Mem.
type memFile struct {
	fs                 *Mem
	node               *memNode
	name               string
	readable, writable bool
	closed             bool
}

func (f *memFile) Name() string { return f.name }

// use locks the file system and checks that the file may be used. allowed says whether the file was opened in a mode that
// permits op. The caller must call unlock, even after an error.
func (f *memFile) use(op string, allowed bool) (unlock func(), err error) {
	f.fs.mu.Lock()
	switch {
	case f.closed:
		err = pathError(op, f.name, fs.ErrClosed)
	case !allowed:
		err = pathError(op, f.name, syscall.EBADF)
	}
	return f.fs.mu.Unlock, err
}

// anyMode is passed to memFile.use for an operation that is permitted in every mode.
const anyMode = true

var errNegativeOffset = errors.New("negative offset")

func (f *memFile) ReadAt(p []byte, off int64) (int, error) {
	unlock, err := f.use("read", f.readable)
	defer unlock()
	if err != nil {
		return 0, err
	}
	if off < 0 {
		return 0, pathError("read", f.name, errNegativeOffset)
	}
	return f.node.data.readAt(p, off)
}

func (f *memFile) WriteAt(p []byte, off int64) (int, error) {
	unlock, err := f.use("write", f.writable)
	defer unlock()
	switch {
	case err != nil:
		return 0, err
	case off < 0:
		return 0, pathError("write", f.name, errNegativeOffset)
	case len(p) == 0:
		return 0, nil
	}
	if n := f.fs.roomFor(f.node, len(p), off); n < len(p) { // the disk has room for only n bytes
		if n > 0 {
			f.fs.write(f.node, p[:n], off)
		}
		return n, pathError("write", f.name, vfs.ErrNoSpace)
	}
	f.fs.write(f.node, p, off)
	return len(p), nil
}

// write writes to a file, and counts its new blocks as used disk space. The caller holds m.mu.
func (m *Mem) write(n *memNode, p []byte, off int64) {
	before := n.data.blocks()
	n.data.writeAt(p, off)
	m.used += n.data.blocks() - before
	n.mtime = time.Now()
	n.unsynced = append(n.unsynced, dataOp{off: off, data: slices.Clone(p), at: n.mtime})
}

func (f *memFile) Truncate(size int64) error {
	unlock, err := f.use("truncate", f.writable)
	defer unlock()
	if err != nil {
		return err
	}
	if size < 0 {
		return pathError("truncate", f.name, syscall.EINVAL)
	}
	f.fs.truncate(f.node, size)
	return nil
}

func (f *memFile) Allocate(size int64) error {
	unlock, err := f.use("allocate", f.writable)
	defer unlock()
	if err != nil {
		return err
	}
	enough := f.fs.allocate(f.node, size)
	if !enough {
		return pathError("allocate", f.name, vfs.ErrNoSpace)
	}
	return nil
}

func (m *Mem) truncate(n *memNode, size int64) {
	before := n.data.blocks()
	n.data.truncate(size)
	m.used += n.data.blocks() - before
	n.mtime = time.Now()
	n.unsynced = append(n.unsynced, dataOp{off: size, at: n.mtime})
}

func (f *memFile) Sync() error {
	unlock, err := f.use("sync", anyMode)
	defer unlock()
	if err != nil {
		return err
	}
	for _, op := range f.node.unsynced {
		op.apply(&f.node.durable)
	}
	f.node.unsynced = nil
	return nil
}

// failSync simulates the page cache after a failed write to the disk: the pages count as clean,
// and their data never reaches the disk.
func (f *memFile) failSync() {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	f.node.unsynced = nil
}

func (f *memFile) Size() (int64, error) {
	unlock, err := f.use("stat", anyMode)
	defer unlock()
	return f.node.data.size, err
}

func (f *memFile) Close() error {
	unlock, err := f.use("close", anyMode)
	defer unlock()
	if err != nil {
		return err
	}
	f.closed = true
	f.fs.open--
	f.node.opens--
	f.fs.free(f.node)
	return nil
}

func (n *memNode) info(base string) fs.FileInfo {
	return memInfo{name: base, size: n.data.size, mode: n.perm, mtime: n.mtime}
}

type memInfo struct {
	name  string
	size  int64
	mode  fs.FileMode
	mtime time.Time
}

func (i memInfo) Name() string       { return i.name }
func (i memInfo) Size() int64        { return i.size }
func (i memInfo) Mode() fs.FileMode  { return i.mode }
func (i memInfo) ModTime() time.Time { return i.mtime }
func (i memInfo) IsDir() bool        { return i.mode.IsDir() }
func (i memInfo) Sys() any           { return nil }
