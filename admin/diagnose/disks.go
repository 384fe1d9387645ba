package diagnose

import (
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// Disk is a log directory of a broker.
type Disk struct {
	Broker      int32
	Path        string
	Total, Free int64 // bytes of its file system, negative if unknown
	Err         error // why the directory has failed, nil if it works
	// Hangs says that writes are pending and none has completed for a second.
	Hangs bool
	// Longest is the time of the longest write in the last minutes, 0 if unknown.
	Longest time.Duration
	// SyncTime is the median time of the journal's syncs in the last minutes, 0 if there were none.
	SyncTime time.Duration
	// Volatile says that topics are durable by default, but the file system keeps its files only in memory.
	Volatile bool
}

const (
	fullBytes    = 64 << 20    // with fewer free bytes, a disk counts as full
	lowPercent   = 10          // with a smaller free share, it counts as almost full
	slowestWrite = time.Second // with a write that takes this long, it counts as slow
	// slowestSync is far above what a working disk takes: a Mac needs about 18 ms.
	slowestSync = 50 * time.Millisecond
)

// roomOfTieredTopics is added to the advice for a full disk. Retention does not delete a tiered topic's segment before it is
// uploaded to the remote store.
const roomOfTieredTopics = " For tiered topics, bring the store back if it is away, and shorten local.retention.ms."

// Disks finds log directories that have failed, hang, ignore syncs, or are full or slow.
func Disks(disks []Disk) []Problem {
	var problems []Problem
	for _, d := range disks {
		where := fmt.Sprintf("Log directory %s of broker %d", d.Path, d.Broker)
		add := func(level Level, check Check, what, do string) {
			problems = append(problems, Problem{Level: level, Check: check, What: where + " " + what, Do: do})
		}
		if d.Err != nil {
			add(Failure, CheckFailedDisk, fmt.Sprintf("has failed: %v.", d.Err),
				fmt.Sprintf("Repair the disk, then restart broker %d.", d.Broker))
			continue
		}
		switch {
		case d.Hangs:
			add(Failure, CheckSlowDisk, "hangs: writes are pending, and none completes.", "Check the disk, its controller and, "+
				"if it is remote, the network to it.")
		case d.Longest >= slowestWrite:
			add(Warning, CheckSlowDisk, fmt.Sprintf("is slow: a write took %v.", d.Longest.Round(100*time.Millisecond)),
				"Find out what else uses the disk, or move some partitions to another one.")
		case d.SyncTime >= slowestSync:
			add(Warning, CheckSlowDisk,
				fmt.Sprintf("is slow: a sync usually takes %v, and each acknowledgement waits for one.", d.SyncTime.Round(time.Millisecond)),
				"Find out what else uses the disk, or use a faster one. For topics whose newest records may be lost, set gracchus.durable=false.")
		}
		if d.Volatile {
			add(Warning, CheckVolatileDisk, "is in memory and ignores syncs: a reboot deletes all its records.",
				"Put the log directory on a disk. If its records may be lost, set gracchus.durable=false for the broker.")
		}
		if d.Total <= 0 || d.Free < 0 { // the space is unknown
			continue
		}
		free := text.Bytes(d.Free, text.ThreeDigits)
		total := text.Bytes(d.Total, text.ThreeDigits)
		switch percent := 100 * float64(d.Free) / float64(d.Total); {
		case d.Free < fullBytes:
			add(Failure, CheckFullDisk, fmt.Sprintf("is full: %s of %s are free.", free, total),
				"Delete topics that nobody needs, shorten retention.ms of the largest ones, or enlarge the disk."+roomOfTieredTopics)
		case percent < lowPercent:
			add(Warning, CheckFullDisk, fmt.Sprintf("is almost full: %s of %s are free.", free, total),
				"Shorten retention.ms of the largest topics, or enlarge the disk."+roomOfTieredTopics)
		}
	}
	return problems
}
