package server

import (
	"os"

	"golang.org/x/sys/unix"
)

// inPageCache reports whether n bytes (n > 0) of a file are in the page cache. It also does so if the kernel
// cannot tell, as before Linux 6.5.
func inPageCache(file *os.File, offset int64, n int) bool {
	raw, err := file.SyscallConn()
	if err != nil {
		return true
	}
	var stat unix.Cachestat_t
	closed := raw.Control(func(fd uintptr) {
		err = unix.Cachestat(uint(fd), &unix.CachestatRange{Off: uint64(offset), Len: uint64(n)}, &stat, 0)
	})
	page := int64(os.Getpagesize())
	pages := (offset+int64(n)-1)/page - offset/page + 1
	return closed != nil || err != nil || int64(stat.Cache) >= pages
}
