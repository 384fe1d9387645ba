package server

import (
	"os"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// cachestat is a variable, so that tests can refuse the call.
var cachestat = unix.Cachestat

// cachestatFailed means that inPageCache has to read single bytes.
var cachestatFailed atomic.Bool

// backlogRate returns how many bytes a second one consumer's connection reads from the disk at most. Probes that read
// make the disk slower. At the higher rate it would never rest, and producers would wait.
func backlogRate() int64 {
	if cachestatFailed.Load() {
		return minBacklogRate
	}
	return maxBacklogRate
}

// pastReadahead is more bytes than the kernel usually reads ahead. Nearer bytes are in the page cache even while a
// consumer reads a whole file from the disk.
const pastReadahead = 8 << 20

// inPageCache reports whether n bytes (n > 0) of a file are in the page cache, and not only because the kernel has read
// ahead. It also does so if the file system cannot tell.
func inPageCache(file *os.File, offset int64, n int) bool {
	raw, err := file.SyscallConn()
	if err != nil {
		return true
	}
	cached, last := true, offset+int64(n)-1
	_ = raw.Control(func(fd uintptr) { // fails only if the file is closed
		var stat unix.Cachestat_t
		if cachestat(uint(fd), &unix.CachestatRange{Off: uint64(offset), Len: uint64(n)}, &stat, 0) != nil {
			// Linux has the call since 6.5, and filters such as systemd's may refuse it. The later bytes
			// come first, because a read of the first one makes the kernel read ahead.
			cachestatFailed.Store(true)
			cached = !readWouldWait(fd, last+pastReadahead) && !readWouldWait(fd, last) && !readWouldWait(fd, offset)
			return
		}
		page := int64(os.Getpagesize())
		cached = int64(stat.Cache) > last/page-offset/page && !onlyOnDisk(fd, last+pastReadahead)
	})
	return cached
}

// onlyOnDisk reports whether a file has a byte that the page cache lacks. It needs cachestat.
func onlyOnDisk(fd uintptr, offset int64) bool {
	var file unix.Statx_t
	var cache unix.Cachestat_t
	return unix.Statx(int(fd), "", unix.AT_EMPTY_PATH, unix.STATX_SIZE, &file) == nil && uint64(offset) < file.Size &&
		cachestat(uint(fd), &unix.CachestatRange{Off: uint64(offset), Len: 1}, &cache, 0) == nil && cache.Cache == 0
}

// readWouldWait reports whether a byte of a file has to come from the disk. If so, the kernel begins to read it.
func readWouldWait(fd uintptr, offset int64) bool {
	_, err := unix.Preadv2(int(fd), [][]byte{{0}}, offset, unix.RWF_NOWAIT)
	return err == unix.EAGAIN
}
