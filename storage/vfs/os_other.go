//go:build unix && !linux

package vfs

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

func openNoAtime(name string, flag int, perm fs.FileMode) (f *os.File, noAtime bool, err error) {
	f, err = os.OpenFile(name, flag, perm)
	return f, false, err
}

// lockFile takes a POSIX record lock. It excludes other processes, including Kafka's broker,
// but not this one. Only Linux has open file description locks.
func lockFile(f *os.File) error {
	err := unix.FcntlFlock(f.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return ErrLocked
	}
	return err
}

func preadCached(uintptr, []byte, int64) (int, error) { return 0, unix.EOPNOTSUPP }

func syncData(f *os.File) error { return f.Sync() }

func allocate(*os.File, int64) error { return errors.ErrUnsupported }

func syncFS(*os.File) error { return nil }

func statfs(name string) (usable, total int64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(name, &st); err != nil {
		return 0, 0, err
	}
	return int64(st.Bavail) * int64(st.Bsize), int64(st.Blocks) * int64(st.Bsize), nil
}

func submitSyncs([]File) (n int, await func(done func(i int, err error))) { return 0, nil }

func startWriting(File) error { return nil }
