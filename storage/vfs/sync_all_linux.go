package vfs

import (
	"io/fs"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Since Linux 4.18, io_submit(2) runs fdatasync for many files in threads of the kernel. The process
// needs two system calls for all of them, and no thread for each. syncfs(2) would be one call, but it also
// waits for the data of every other writer on the disk.
//
// submitSyncs takes an aioContext, the kernel's queue for such requests, from a pool and submits the syncs. await collects their
// results and returns the context to the pool.

const (
	// maxSubmitted is how many syncs a context has room for.
	maxSubmitted = 256
	// maxContexts limits the number of contexts. They count against the kernel's limit fs.aio-max-nr, which all processes of the
	// host share.
	maxContexts = 32
	// collectEvery is the longest time for which the result of a finished sync is held back to wait for the other results.
	collectEvery = 10 * time.Millisecond
	// opFdatasync is IOCB_CMD_FDSYNC.
	opFdatasync = 3
)

// aioRequest is struct iocb of linux/aio_abi.h.
type aioRequest struct {
	index uint64 // comes back in the event
	_     [2]uint32
	op    uint16
	_     int16
	fd    uint32
	_     uint64
	bytes uint64 // 0 for a sync
	_     [3]uint64
}

// aioEvent is struct io_event.
type aioEvent struct {
	index  uint64
	_      uint64
	result int64 // 0, or a negative errno
	_      int64
}

// aioContext is a queue of requests in the kernel. One goroutine uses it at a time.
type aioContext struct {
	id       uintptr
	requests [maxSubmitted]aioRequest
	pointers [maxSubmitted]*aioRequest
	events   [maxSubmitted]aioEvent
}

// contexts last as long as the process, because destroying one takes many milliseconds.
var contexts struct {
	sync.Mutex
	idle    []*aioContext // without requests
	created int
}

// takeContext returns an idle context, or nil if the kernel, its limits or a sandbox allow none.
func takeContext() *aioContext {
	contexts.Lock()
	defer contexts.Unlock()
	if n := len(contexts.idle); n > 0 {
		c := contexts.idle[n-1]
		contexts.idle = contexts.idle[:n-1]
		return c
	}
	if contexts.created == maxContexts {
		return nil
	}
	// If a sandbox refused io_getevents, the results of the syncs would be lost. So try that call first, with the invalid context 0.
	// EINVAL is the kernel's own answer, and shows that the call gets through.
	if _, _, errno := unix.Syscall6(unix.SYS_IO_GETEVENTS, 0, 0, 0, 0, 0, 0); errno != unix.EINVAL {
		return nil
	}
	var id uintptr
	if _, _, errno := unix.Syscall(unix.SYS_IO_SETUP, maxSubmitted, uintptr(unsafe.Pointer(&id)), 0); errno != 0 {
		return nil
	}
	contexts.created++
	return &aioContext{id: id}
}

func (c *aioContext) release() {
	contexts.Lock()
	defer contexts.Unlock()
	contexts.idle = append(contexts.idle, c)
}

// syncFileRange is a variable, so that tests can inject errors.
var syncFileRange = unix.SyncFileRange

// startWriting starts to write the data of a file, and does not wait for it.
func startWriting(f File) error {
	file, ok := f.(*osFile)
	if !ok {
		return nil
	}
	const fromStart, toEnd = 0, 0
	switch err := syncFileRange(int(file.Fd()), fromStart, toEnd, unix.SYNC_FILE_RANGE_WRITE); err {
	case nil, unix.EINTR, unix.EINVAL, unix.ENOSYS, unix.EOPNOTSUPP, unix.EPERM, unix.EACCES:
		return nil // the call is optional, and these errors say nothing about the disk
	default:
		return &fs.PathError{Op: "sync_file_range", Path: f.Name(), Err: err}
	}
}

// submitSyncs asks the kernel to sync files[:n], for an n that is as large as possible. The caller syncs the remaining files itself.
// If n is not 0, the caller must call await, which calls its argument with each of the n results.
func submitSyncs(files []File) (n int, await func(done func(i int, err error))) {
	for n < min(len(files), maxSubmitted) {
		if _, ok := files[n].(*osFile); !ok { // only a file of the operating system has a descriptor
			break
		}
		n++
	}
	if n == 0 {
		return 0, nil
	}
	c := takeContext()
	if c == nil {
		return 0, nil
	}
	c.prepare(files[:n])
	n = c.submit(n)
	if n == 0 {
		c.release()
		return 0, nil
	}
	return n, func(done func(int, error)) { c.await(files[:n], done) }
}

// prepare makes a request for each file.
func (c *aioContext) prepare(files []File) {
	for i, f := range files {
		c.requests[i] = aioRequest{index: uint64(i), op: opFdatasync, fd: uint32(f.(*osFile).Fd())}
		c.pointers[i] = &c.requests[i]
	}
}

// submit returns how many of the requests the kernel has accepted. The kernel stops at the first request that it refuses.
func (c *aioContext) submit(requests int) int {
	n, _, errno := unix.Syscall(unix.SYS_IO_SUBMIT, c.id, uintptr(requests), uintptr(unsafe.Pointer(&c.pointers)))
	if errno != 0 {
		return 0
	}
	return int(n)
}

// await passes the results of the submitted files to done, and releases the context.
func (c *aioContext) await(files []File, done func(i int, err error)) {
	var reported [maxSubmitted]bool
	report := func(i int, errno unix.Errno) {
		reported[i] = true
		if errno == 0 {
			done(i, nil)
		} else {
			done(i, &fs.PathError{Op: "fdatasync", Path: files[i].Name(), Err: errno})
		}
	}
	for left := len(files); left > 0; {
		// Wait for all remaining results, but at most for collectEvery. The call then returns the results that it has so far.
		timeout := unix.NsecToTimespec(int64(collectEvery))
		n, _, errno := unix.Syscall6(unix.SYS_IO_GETEVENTS, c.id, uintptr(left), uintptr(left),
			uintptr(unsafe.Pointer(&c.events)), uintptr(unsafe.Pointer(&timeout)), 0)
		if errno == unix.EINTR {
			continue
		}
		if errno != 0 {
			// The results are lost, so report failures. A second sync would prove nothing, because the kernel reports a write
			// error only once. The context may still have requests, so it is not released.
			for i := range files {
				if !reported[i] {
					report(i, errno)
				}
			}
			return
		}
		for _, e := range c.events[:n] {
			report(int(e.index), unix.Errno(-e.result))
		}
		left -= int(n)
	}
	c.release()
}
