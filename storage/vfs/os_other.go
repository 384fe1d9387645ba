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

// setLock takes a POSIX record lock. It excludes other processes, including Kafka's broker,
// but not this one. Only Linux has open file description locks.
const setLock = unix.F_SETLK

func preadCached(uintptr, []byte, int64) (int, error) { return 0, unix.EOPNOTSUPP }

func syncData(f *os.File) error { return f.Sync() }

func allocate(*os.File, int64) error { return errors.ErrUnsupported }

func syncFS(*os.File) error { return nil }

func submitSyncs([]File) (n int, await func(done func(i int, err error))) { return 0, nil }

func startWriting(File) error { return nil }
