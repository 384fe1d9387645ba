// Package openfiles divides the file descriptors that the process may open, and limits the log lines
// about a lack of them.
package openfiles

import (
	"cmp"
	"math"
	"syscall"

	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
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

// Budget divides limit descriptors. maxFiles is gracchus.log.max.open.files, or 0 if that is not set.
//
// Log files and the connections of the listeners share all but a reserve. The reserve is for the descriptors that are not counted: the
// files of rolls and checkpoints, ZooKeeper, connections to other brokers and to tiered storage, and the HTTP port. Overflow
// connections get a separate share too. These are the connections that the inter-broker listener accepts beyond the connection limits,
// so that clients cannot lock out other brokers.
func Budget(limit, maxFiles int, m sizing.Host) commitlog.FileBudget {
	reserve := sizing.ReservedFiles(limit)
	defaultMaxFiles := min(limit/2, m.LogFiles()) // half of the descriptors, but no more than the host's memory allows
	return commitlog.FileBudget{
		MaxFiles:  cmp.Or(maxFiles, defaultMaxFiles),
		Shared:    limit - reserve - m.OverflowConnections(limit),
		MinFiles:  reserve / 4, // connections never get this part of Shared, so that some log files can always be open
		MaxExcess: reserve / 4, // log files in use may exceed Shared by this part of the reserve before appends wait
	}
}
