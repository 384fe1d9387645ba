package server

import (
	"os"

	"golang.org/x/sys/unix"
)

// cachestat is a variable, so that tests can refuse the call.
var cachestat = unix.Cachestat

// inPageCache reports whether n bytes (n > 0) of a file are in the page cache. It also does so if the file
// system cannot tell.
func inPageCache(file *os.File, offset int64, n int) bool {
	raw, err := file.SyscallConn()
	if err != nil {
		return true
	}
	cached, last := true, offset+int64(n)-1
	_ = raw.Control(func(fd uintptr) { // fails only if the file is closed
		var stat unix.Cachestat_t
		if cachestat(uint(fd), &unix.CachestatRange{Off: uint64(offset), Len: uint64(n)}, &stat, 0) != nil {
			// Linux has the call since 6.5, and filters such as systemd's may refuse it. The last byte
			// comes first, because a read of the first one makes the kernel read ahead.
			cached = !readWouldWait(fd, last) && !readWouldWait(fd, offset)
			return
		}
		page := int64(os.Getpagesize())
		cached = int64(stat.Cache) > last/page-offset/page
	})
	return cached
}

// readWouldWait reports whether a byte of a file has to come from the disk.
func readWouldWait(fd uintptr, offset int64) bool {
	_, err := unix.Preadv2(int(fd), [][]byte{{0}}, offset, unix.RWF_NOWAIT)
	return err == unix.EAGAIN
}
