// Package openfiles divides the file descriptors that the process may open, and limits the log lines
// about a lack of them.
package openfiles

import (
	"cmp"
	"math"
	"syscall"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// Limit returns how many descriptors the process may open (ulimit -n).
func Limit() int {
	const fallback = 2048
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return fallback
	}
	return int(min(limit.Cur, math.MaxInt32))
}

// Budget divides limit descriptors. maxFiles is gracchus.log.max.open.files.
//
// Log files and the connections of the listeners share all but a reserve. The reserve is for what
// nobody counts: the files of rolls and checkpoints, ZooKeeper, connections to other brokers, and the
// HTTP port.
func Budget(limit, maxFiles int) commitlog.FileBudget {
	const (
		maxReserve  = 1024
		enoughFiles = 100_000
	)
	reserve := min(limit/4, maxReserve)
	return commitlog.FileBudget{
		MaxFiles:  cmp.Or(maxFiles, min(limit/2, enoughFiles)),
		Shared:    limit - reserve,
		MinFiles:  reserve / 4,
		MaxExcess: reserve / 4,
	}
}
