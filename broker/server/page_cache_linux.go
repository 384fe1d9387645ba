package server

import (
	"os"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// This file finds out whether the records of a response are a backlog.

// cachestat is the system call that counts the cached pages of a file's range. It is a variable, so that tests can refuse the call.
var cachestat = unix.Cachestat

// cachestatFailed is set once the system call cachestat has failed. inPageCache then probes the cache by reading single
// bytes.
var cachestatFailed atomic.Bool

// backlogRate returns how many bytes per second one consumer's connection may read from the disk. Once cachestat
// has failed, it returns a lower rate. The probing reads slow the disk down, so with them maxBacklogRate would leave no time for
// the producers.
func backlogRate() int64 {
	if cachestatFailed.Load() {
		return minBacklogRate
	}
	return maxBacklogRate
}

// pastReadahead is a distance beyond the kernel's usual readahead. Even the next bytes of a backlog are often in the page cache,
// because the kernel has read ahead. So inPageCache also checks the byte that lies this far after the range. If that byte is
// only on the disk, the range counts as a backlog.
const pastReadahead = 8 << 20

// inPageCache reports whether n bytes (n > 0) of a file are in the page cache, and not only because the kernel has read
// ahead. It returns true if the file system cannot tell.
func inPageCache(file *os.File, offset int64, n int) bool {
	raw, err := file.SyscallConn()
	if err != nil {
		return true
	}
	cached := true
	last := offset + int64(n) - 1
	_ = raw.Control(func(fd uintptr) { // fails only if the file is closed
		var stat unix.Cachestat_t
		if cachestat(uint(fd), &unix.CachestatRange{Off: uint64(offset), Len: uint64(n)}, &stat, 0) != nil {
			// Linux has the call since 6.5, and filters such as systemd's may refuse it. Probe three single bytes instead.
			// The later ones come first, because a read of the first byte would make the kernel read ahead.
			cachestatFailed.Store(true)
			cached = !readWouldWait(fd, last+pastReadahead) && !readWouldWait(fd, last) && !readWouldWait(fd, offset)
			return
		}
		page := int64(os.Getpagesize())
		pages := last/page - offset/page + 1
		cached = int64(stat.Cache) >= pages && !onlyOnDisk(fd, last+pastReadahead)
	})
	return cached
}

// onlyOnDisk reports whether the byte at offset exists in the file, and is not in the page cache. It needs cachestat, and returns
// false if it cannot tell.
func onlyOnDisk(fd uintptr, offset int64) bool {
	var file unix.Statx_t
	err := unix.Statx(int(fd), "", unix.AT_EMPTY_PATH, unix.STATX_SIZE, &file)
	if err != nil || uint64(offset) >= file.Size {
		return false
	}
	var cache unix.Cachestat_t
	err = cachestat(uint(fd), &unix.CachestatRange{Off: uint64(offset), Len: 1}, &cache, 0)
	return err == nil && cache.Cache == 0
}

// readWouldWait reports whether a byte of a file has to come from the disk. If so, the kernel begins to read it.
func readWouldWait(fd uintptr, offset int64) bool {
	_, err := unix.Preadv2(int(fd), [][]byte{{0}}, offset, unix.RWF_NOWAIT)
	return err == unix.EAGAIN
}
