package storage

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// uniqueDirs finds duplicates among the partition directories at the broker's start. A partition may have only one log in use (liveDir),
// and one future log (futureDir). The map has the directory that stays, of those found so far.
type uniqueDirs map[partitionAndKind]*foundDir

type partitionAndKind struct {
	tp   protocol.TopicPartition
	kind dirKind
}

// add notes a directory. If it is the second of its kind, one of the two becomes a duplicateDir, which the loading removes.
func (u uniqueDirs) add(f *foundDir) error {
	if f.kind != liveDir && f.kind != futureDir { // there may be any number of deleted and stray ones
		return nil
	}
	key := partitionAndKind{tp: f.tp, kind: f.kind}
	other := u[key]
	if other == nil {
		u[key] = f
		return nil
	}
	superfluous := obsoleteOf(other, f)
	if superfluous == nil {
		return fmt.Errorf("partition %v is in both %s and %s: a move between log directories was probably interrupted; "+
			"remove the one that is on the disk that failed", f.tp, other.dir.join(other.name), f.dir.join(f.name))
	}
	superfluous.kind = duplicateDir
	if superfluous == other {
		u[key] = f
	}
	return nil
}

// obsoleteOf returns the one of two directories of a partition that can be removed, or nil if both may
// be needed. a and b have the same kind.
func obsoleteOf(a, b *foundDir) *foundDir {
	switch {
	case a.kind == futureDir: // both are only future logs, so either can go
		return b
	case b.isUnfinishedCreation():
		return b
	case a.isUnfinishedCreation():
		return a
	}
	// The broker may have ended in the last step of a move between log directories, in which the future log replaces the
	// current one. A log supersedes another if it ends in a later leader epoch, or in the same epoch and is at least as long.
	// Supersedes has special rules for logs that are empty or damaged, or belong to different topics.
	logA, errA := commitlog.Summarize(a.dir.fs, a.dir.join(a.name))
	logB, errB := commitlog.Summarize(b.dir.fs, b.dir.join(b.name))
	switch {
	case errA != nil || errB != nil:
		return nil
	case logA.Supersedes(logB) && logB.Supersedes(logA) && a.recoveryPoint() < b.recoveryPoint():
		return a // the logs look equal, but this one has the lower recovery point: its end may be only in the page cache
	case logA.Supersedes(logB):
		return b
	case logB.Supersedes(logA):
		return a
	}
	return nil
}

// recoveryPoint returns the partition's recovery point, or 0 if it is unknown.
func (f *foundDir) recoveryPoint() int64 {
	content, _ := readCheckpoint(f.dir.fs, f.dir.join(recoveryPointFile))
	return content.offsets[f.tp]
}

// isUnfinishedCreation reports whether the disk failed while this directory was being created, so that the partition was
// then created on another disk. Such a directory has no records, and no topic id in partition.metadata. The id is
// written before the first record.
func (f *foundDir) isUnfinishedCreation() bool {
	entries, err := f.dir.fs.ReadDir(f.dir.join(f.name))
	if err != nil {
		return false
	}
	for _, e := range entries {
		if (e.Name() == "partition.metadata" || strings.HasSuffix(e.Name(), ".log")) && !f.isBlank(e.Name()) {
			return false
		}
	}
	return true
}

// isBlank reports whether a file is empty or begins with zeros instead of a batch.
// preallocate=true and power failures leave such files.
func (f *foundDir) isBlank(name string) bool {
	file, err := f.dir.fs.OpenFile(f.dir.join(filepath.Join(f.name, name)), os.O_RDONLY, 0)
	if err != nil {
		return false
	}
	defer file.Close()
	head := make([]byte, record.LogOverhead)
	n, err := file.ReadAt(head, 0)
	if err != nil && err != io.EOF {
		return false
	}
	return !slices.ContainsFunc(head[:n], func(b byte) bool { return b != 0 })
}
