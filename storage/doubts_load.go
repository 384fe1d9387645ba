package storage

import (
	"errors"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// loadDoubts finds the doubts, and saves their list. If a disk is full, the directory's periodic work saves the list later.
func (s *Store) loadDoubts(l *loader) {
	s.Doubts.load(l, s.cfg.FileID)
	for d := range s.Directories.online() {
		d.failUnlessFull(s.Doubts.save(d))
	}
	if counts := s.Doubts.count(); len(counts) > 0 {
		s.logger.Warn("some logs may have lost records; each is compared with the other replicas of its partition before it leads",
			"afterReboot", counts[replicastatus.Rebooted], "short", counts[replicastatus.Short], "missing", counts[replicastatus.Missing],
			"outdated", counts[replicastatus.Outdated])
	}
}

// load finds the doubts about the logs that the loader has opened at the broker's start. Call save afterwards, before the
// checkpoints are rewritten, because their old entries are the evidence for the doubts.
// doubtsFile.read uses fileID to find out whether the host has rebooted since the file was written.
func (d *Doubts) load(l *loader, fileID func(path string) (string, error)) {
	stops := map[*directory]lastStop{}
	saved := map[protocol.TopicPartition]Evidence{}
	for dir := range d.dirs.online() {
		file, err := dir.doubtsFile.read(dir, fileID, len(d.dirs))
		if errors.Is(err, errDoubtsFile) {
			dir.noteRepairedFile(doubtsFileName, err,
				"The file is written anew. The logs in its directory are compared with other replicas before they lead.")
			dir.hasOwnFiles = false // the file may have had stronger doubts
		} else if err != nil {
			dir.fail(err)
		}
		// Unsynced records can be lost only if the host has rebooted without a clean stop of the broker. If only the process has
		// died, the kernel still has all that was written.
		uncleanReboot := !dir.lastStopClean && !file.sameBoot
		stop := lastStop{
			mayHaveLostWrites: uncleanReboot || err != nil || dir.lacksEnds, // without readable files, assume the worst
			noLogWasDurable:   uncleanReboot && file.showsRebootOfOldFormat,
		}
		stops[dir] = stop
		for tp, e := range file.logs {
			saved[tp] = saved[tp].merge(e)
		}
		d.missing.noteDirectory(dir, uncleanReboot, file.directories > len(d.dirs) || file.mayLackDisk || stop.noLogWasDurable)
		d.missing.mayLackDisk = d.missing.mayLackDisk || dir.generation.isSetBack // it may have got any log since
	}
	// Only the open logs get their saved doubts back. The logs of an offline directory are not open, so the next save drops their
	// doubts from the files of the online directories. The offline directory's file is not rewritten, and keeps them.
	for _, pl := range l.table.onlineLogs() {
		d.raise(pl.tp, l.examine(pl, saved[pl.tp], stops[pl.dir]))
		d.setDurable(pl.tp, pl.log.Durability.IsOn()) // the start has synced the durable logs
	}
	d.missing.findLimits(l, saved)
	if d.missing.mayLackDisk || len(d.missing.limits) > 0 {
		d.keepsTraces = true
		d.changeCount++
	}
}

// lastStop is what the start knows about the end of the last process in one log directory.
type lastStop struct {
	mayHaveLostWrites bool
	noLogWasDurable   bool
}

// examine adds what this start shows about a log to the evidence of earlier starts.
func (l *loader) examine(pl *partitionLog, earlier Evidence, stop lastStop) Evidence {
	if pl.dir.generation.isSetBack {
		return earlier.merge(outdated)
	}
	checkpointed := max(l.checkpointedEnd(pl.dir, pl.tp), pl.log.LostBelow())
	found := Evidence{AfterReboot: stop.mayHaveLostWrites}
	switch {
	case pl.log.EndOffset() < checkpointed:
		found.Doubt = replicastatus.Short
		found.Limit = boundOfProvenLoss(pl.dir, earlier.Limit, checkpointed)
	case stop.mayHaveLostWrites:
		found.Doubt = replicastatus.Rebooted
		found.WasDurable = l.wasDurable(pl.dir, pl.tp)
	}
	wasNotDurable := stop.noLogWasDurable || l.wasNotDurable(pl.dir, pl.tp)
	lacksJournal := pl.log.Durability.UsesJournal() && l.journals[pl.dir].Damage != nil
	if stop.mayHaveLostWrites && (wasNotDurable || lacksJournal) {
		found.Limit = replicastatus.NoLimit
		found.WasDurable = false
	}
	return earlier.merge(found)
}

// checkpointedEnd returns the offset that a log has reached according to the checkpoint files.
func (l *loader) checkpointedEnd(dir *directory, tp protocol.TopicPartition) int64 {
	return max(l.onDisk[dir][recoveryPoints][tp], l.onDisk[dir][highWatermarks][tp])
}

// boundOfProvenLoss returns Evidence.Limit for a log that has lost the records below checkpointed. limit is that of earlier starts.
func boundOfProvenLoss(dir *directory, limit, checkpointed int64) int64 {
	if dir.lastStopClean { // the checkpoints are exact
		return max(limit, checkpointed)
	}
	if limit < checkpointed { // the log has gone on after the checkpoint, for any number of offsets
		return replicastatus.NoLimit
	}
	return limit
}
