package simulator

import (
	"fmt"
	"io/fs"
	"strings"
	"syscall"

	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// fullStore is the host's store, which can be full.
type fullStore struct {
	*zkserver.MemStore
	host *Host
}

func (s fullStore) Commit(changes []zkserver.Change) error {
	if s.host.StoreFull.Load() {
		return fmt.Errorf("%w: %w", zkserver.ErrNoRoom, vfs.ErrNoSpace)
	}
	return s.MemStore.Commit(changes)
}

func (s fullStore) HasRoom() bool { return !s.host.StoreFull.Load() }

// watchedDisk counts the open files, fails in Host.BadDisk, and calls Host.OnSync.
type watchedDisk struct {
	vfs.FS
	host *Host
}

func (h *Host) broken(name string) error {
	if bad := h.BadDisk.Load(); bad != nil && strings.HasPrefix(name, *bad+"/") {
		return &fs.PathError{Op: "access", Path: name, Err: syscall.EIO}
	}
	return nil
}

func (d watchedDisk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if err := d.host.broken(name); err != nil {
		return nil, err
	}
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	if n := d.host.open.Add(1); n > d.host.MostOpen.Load() {
		d.host.MostOpen.Store(n) // racing stores may lose one, which the tests can bear
	}
	return watchedFile{f, d.host}, nil
}

func (f watchedFile) Close() error {
	f.host.open.Add(-1)
	return f.File.Close()
}

type watchedFile struct {
	vfs.File
	host *Host
}

func (f watchedFile) WriteAt(b []byte, at int64) (int, error) {
	if err := f.host.broken(f.Name()); err != nil {
		return 0, err
	}
	return f.File.WriteAt(b, at)
}

func (f watchedFile) Sync() error {
	if err := f.host.broken(f.Name()); err != nil {
		return err
	}
	if on := f.host.OnSync.Load(); on != nil {
		(*on)(f.Name())
	}
	return f.File.Sync()
}
