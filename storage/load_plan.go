package storage

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/journal"
)

// plan reads the checkpoints and lists the logs to open in l.jobs. The logs whose recovery reads the most come
// first, so that the load does not end with one worker busy on a long recovery.
func (l *loader) plan(ctx context.Context, dirs Directories, all []*foundDir) error {
	l.onDisk = map[*directory]*checkpointOffsets{}
	l.notDurable = map[protocol.TopicPartition]bool{}
	l.journals = map[*directory]*journal.Contents{}
	for d := range dirs.online() {
		offsets, err := d.beginLoading()
		if err != nil {
			d.fail(err)
		}
		l.onDisk[d] = offsets
		l.journals[d] = d.readJournal()
	}
	l.jobs = selectLogs(all)
	err := parallel(ctx, l.workers(), l.jobs, func(f *foundDir) error {
		if !f.dir.lastStopClean {
			f.cost = f.recoveryCost(l.onDisk[f.dir][recoveryPoints][f.tp])
		}
		return nil
	})
	slices.SortStableFunc(l.jobs, func(a, b *foundDir) int { return cmp.Compare(b.cost, a.cost) })
	for _, f := range l.jobs {
		l.allBytes += f.cost
	}
	return err
}

// beginLoading removes the clean-shutdown marker and reads the checkpoints. If the broker
// crashes from here on, the next load recovers the directory.
func (d *directory) beginLoading() (*checkpointOffsets, error) {
	clean, err := d.consumeMarker()
	if err != nil {
		return nil, err
	}
	d.lastStopClean = clean
	offsets, needsRecovery, err := d.checkpoints.load()
	d.lacksEnds = clean && d.checkpoints.wasDamaged[recoveryPoints]
	d.hasOwnFiles = !slices.Contains(d.checkpoints.mustRewrite[:], true)
	if needsRecovery {
		d.lastStopClean = false
	}
	return offsets, err
}

// selectLogs returns the logs to open. It also handles the directories that are not opened.
func selectLogs(all []*foundDir) []*foundDir {
	var jobs []*foundDir
	renamed := map[*directory]bool{}
	for _, f := range all {
		switch {
		case !f.dir.online():
		case f.kind == deleteDir: // a deleted partition; schedule its removal
			f.dir.removals.add(f.dir.join(f.name), time.Now(), nil)
		case f.kind == duplicateDir: // left over from a failed creation or an interrupted move
			f.dir.logger.Warn("removing a partition directory that was left over when the broker ended", "dir", f.dir.join(f.name))
			f.dir.renameForDeletion(f.name, f.tp) // any error but a full disk takes the log directory offline
			renamed[f.dir] = true
		case f.kind == strayDir:
			// Someone set it aside and may want to look at it, so do not touch it.
			f.dir.logger.Warn("ignoring a partition directory with the suffix -stray", "dir", f.dir.join(f.name))
		default:
			f.dir.partitionCount.Add(1)
			jobs = append(jobs, f)
		}
	}
	for d := range renamed {
		// Without the sync, a power failure could undo the rename, and so bring the partition's directory back. The partition
		// may have been deleted from another log directory by then.
		if err := d.fs.SyncDir(d.path); err != nil {
			d.fail(err)
		}
	}
	return jobs
}

// recoveryCost returns the number of bytes in the segments that recovery has to read. It only
// decides the order of loading, so errors are ignored here; opening the log will report them.
func (f *foundDir) recoveryCost(recoveryPoint int64) int64 {
	entries, err := f.dir.fs.ReadDir(f.dir.join(f.name))
	if err != nil {
		return 0
	}
	var laterSize, lastEarlierSize int64
	for _, e := range entries {
		base, isLog := strings.CutSuffix(e.Name(), ".log")
		if !isLog {
			continue
		}
		offset, err := strconv.ParseInt(base, 10, 64)
		if err != nil {
			continue
		}
		info, err := e.Info()
		if err != nil {
			continue
		}
		if offset < recoveryPoint {
			// The entries are sorted. Of the segments that begin before the recovery point, only the last one can contain it.
			lastEarlierSize = info.Size()
			continue
		}
		laterSize += info.Size()
	}
	return lastEarlierSize + laterSize
}

// findMissing returns the partitions that had records according to the checkpoints, but have no directory now, with their high
// watermarks. A power failure can remove a directory that was never synced.
func (l *loader) findMissing() map[protocol.TopicPartition]int64 {
	vanished := map[protocol.TopicPartition]int64{}
	for d, offsets := range l.onDisk {
		if d.online() {
			for tp, offset := range offsets[highWatermarks] {
				if offset > 0 {
					vanished[tp] = max(vanished[tp], offset)
				}
			}
		}
	}
	for _, f := range l.jobs {
		delete(vanished, f.tp)
	}
	return vanished
}
