package storage

import (
	"errors"
	"io/fs"
	"os"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// reserveFile is the name of the reserve. Kafka ignores unknown plain files in a log directory, so it can still take the directory
// over.
//
// The default size of 16 MiB is what a clean stop writes for a thousand partitions: about three blocks for each partition that was
// written to, and the checkpoints.
const reserveFile = "gracchus-reserve"

func (s *diskSpace) reservePath() string { return s.dir.join(reserveFile) }

// readReserve finds out how much of the reserve an earlier process has left.
func (s *diskSpace) readReserve() {
	if info, err := s.fs.Stat(s.reservePath()); err == nil {
		s.heldBytes = info.Size()
	}
}

// createReserve is called at the broker's start. If there is no space for the whole reserve, the directory is full.
func (s *diskSpace) createReserve() error {
	s.mu.Lock()
	const noExtra = 0
	err := s.allocateWithExtra(noExtra)
	s.mu.Unlock()
	if vfs.IsNoSpace(err) {
		s.markFull(err)
		return nil
	}
	return err
}

// restoreReserveIfRoom is called while the directory is full. It completes the reserve if that leaves some headroom for appends,
// and reports whether it did. To be sure of the headroom it allocates that too for a moment, because the free space that
// statfs reports ignores disk quotas.
func (s *diskSpace) restoreReserveIfRoom() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	usable, _, err := s.fs.Space(s.dir.path)
	if err == nil && usable < s.reserveSize-s.heldBytes+s.headroom() {
		return false // do not take the last blocks from others, even for a moment
	}
	return s.allocateWithExtra(s.headroom()) == nil
}

// allocateWithExtra allocates the whole reserve, provided that the disk has room for reserveSize+extra bytes. To find that
// out, it allocates that sum, and then truncates the file to reserveSize. The caller holds mu.
func (s *diskSpace) allocateWithExtra(extra int64) error {
	if s.reserveSize+extra == 0 {
		return s.removeReserve()
	}
	f, err := s.fs.OpenFile(s.reservePath(), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	size := s.reserveSize
	if err = f.Allocate(s.reserveSize + extra); err != nil {
		size = min(s.heldBytes, s.reserveSize) // give back what the failed allocation has taken
	}
	truncateErr := f.Truncate(size)
	err = errors.Join(err, truncateErr)
	s.heldBytes = size
	if err == nil && s.reserveSize == 0 { // no reserve is wanted; the file only served the check
		return s.removeReserve()
	}
	return err
}

// truncateReserve reduces the size of the reserve. The caller holds mu.
func (s *diskSpace) truncateReserve(size int64) error {
	f, err := s.fs.OpenFile(s.reservePath(), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Truncate(size); err != nil {
		return err
	}
	s.heldBytes = size
	return nil
}

func (s *diskSpace) removeReserve() error {
	err := s.fs.Remove(s.reservePath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.heldBytes = 0
	return nil
}

func (s *diskSpace) reserveLeft() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.heldBytes
}
