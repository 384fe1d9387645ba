package vfs

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"
)

// A test cannot break a real disk. So a request that reads into address 0 stands for a sync that the kernel
// accepts and that fails later.
func TestLateErrorReachesItsFile(t *testing.T) {
	c := takeContext()
	if c == nil {
		t.Skip("this system allows no io_submit")
	}
	const opRead, failing = 0, 1
	files := writtenFiles(t, 3)
	c.prepare(files)
	c.requests[failing].op, c.requests[failing].bytes = opRead, 1
	n := c.submit(len(files))
	results := map[int]error{}
	c.await(files[:n], func(i int, err error) { results[i] = err })
	if n != len(files) {
		t.Skipf("the kernel has accepted only %d of %d requests", n, len(files))
	}
	if len(results) != n || results[0] != nil || !errors.Is(results[failing], unix.EFAULT) || results[2] != nil {
		t.Errorf("results %v, want three, with EFAULT for file %d only", results, failing)
	}
}

// The kernel may report a failed allocation only to sync_file_range. The sync after it then succeeds.
func TestEarlyErrorReachesItsFile(t *testing.T) {
	t.Cleanup(func() { syncFileRange = unix.SyncFileRange })
	for injected, want := range map[error]error{unix.EIO: unix.EIO, unix.ENOSPC: unix.ENOSPC, unix.EDQUOT: unix.EDQUOT, unix.EPERM: nil, unix.ENOSYS: nil} {
		files := writtenFiles(t, 5)
		files[2] = struct{ File }{files[2]} // this file and the later ones are synced without io_submit
		failing := map[int]bool{int(files[1].(*osFile).Fd()): true, int(files[4].(*osFile).Fd()): true}
		syncFileRange = func(fd int, _, _ int64, _ int) error {
			if failing[fd] {
				return injected
			}
			return nil
		}
		results := make([]error, len(files))
		SyncAll(files, func(i int, err error) { results[i] = err })
		for i, want := range []error{nil, want, nil, nil, want} {
			if !errors.Is(results[i], want) {
				t.Errorf("with %q injected, file %d has the result %v, want %v", injected, i, results[i], want)
			}
		}
	}
}
