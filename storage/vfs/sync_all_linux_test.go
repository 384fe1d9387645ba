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
