package storage

import (
	"cmp"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// DirInfo describes a log directory for DescribeLogDirs.
type DirInfo struct {
	Path string
	// Err is nil while the directory is online. Otherwise it wraps kerr.KafkaStorageError, and
	// Partitions is empty.
	Err        error
	Partitions []PartitionInfo // sorted by name
	// Total and Usable are the size and free space, in bytes, of the directory's file system;
	// −1 if unknown.
	Total, Usable int64
}

// PartitionInfo describes a partition's log.
type PartitionInfo struct {
	Partition protocol.TopicPartition
	Size      int64 // bytes in all segments, without indexes
	EndOffset int64
	Future    bool // it is a future log
}

// Dirs describes all log directories in the order of log.dirs.
func (s *Store) Dirs() []DirInfo {
	infos := make([]DirInfo, 0, len(s.Directories))
	for _, d := range s.Directories {
		infos = append(infos, s.describe(d))
	}
	return infos
}

func (s *Store) describe(d *directory) DirInfo {
	info := DirInfo{Path: d.path}
	info.Usable, info.Total = d.diskSize()
	// The list has the directory's current logs, followed by the future logs of the moves to it.
	logs := s.table.logsIn(d)
	firstFuture := len(logs)
	for _, m := range s.table.allMoves() {
		if m.to.dir == d {
			logs = append(logs, m.to)
		}
	}
	info.Err = d.err()
	if info.Err != nil {
		return info
	}
	for i, pl := range logs {
		info.Partitions = append(info.Partitions, PartitionInfo{
			Partition: pl.tp,
			Size:      pl.log.Size(),
			EndOffset: pl.log.EndOffset(),
			Future:    i >= firstFuture,
		})
	}
	slices.SortFunc(info.Partitions, func(a, b PartitionInfo) int {
		return cmp.Or(a.Partition.Compare(b.Partition), boolCompare(a.Future, b.Future))
	})
	return info
}

// diskSize returns the free and the total bytes of the directory's file system, or −1 if they are
// unknown. It does not wait for a disk that hangs, because callers ask for all directories.
func (d *directory) diskSize() (free, total int64) {
	if !d.Hangs() {
		if free, total, err := d.fs.Space(d.path); err == nil {
			return free, total
		}
	}
	return -1, -1
}

func boolCompare(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// DirHealth is the state of a log directory and of its disk.
type DirHealth struct {
	Path        string
	Err         error // why it has failed, or nil
	Total, Free int64 // bytes of its file system, −1 if unknown
	Hangs       bool
	// Longest is the time of the longest write or fsync in the last minutes.
	Longest time.Duration
	// SyncTime is the median time of the journal's syncs in the last minutes.
	SyncTime time.Duration
}

// Health returns the state of all log directories. It never waits for a disk that hangs.
func (ds Directories) Health() []DirHealth {
	all := make([]DirHealth, 0, len(ds))
	for _, d := range ds {
		h := DirHealth{Path: d.path, Err: d.err(), Hangs: d.Hangs()}
		h.Free, h.Total = d.diskSize()
		const median, maximum = 0.5, 1
		h.SyncTime = time.Duration(d.journal.SyncTimes.Recent().Quantile(median))
		h.Longest = time.Duration(max(d.writeTimes.Recent().Quantile(maximum), d.syncTimes.Recent().Quantile(maximum)))
		all = append(all, h)
	}
	return all
}
