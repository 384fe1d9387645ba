package storage

import (
	"errors"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/replicastatus"
)

// loadDoubts finds the logs that may have lost records (the "doubts"), and saves their list. If a disk is full, the directory's
// periodic work saves the list later.
func (s *Store) loadDoubts(l *loader) {
	s.Doubts.load(l, s.cfg.FileID)
	for d := range s.Directories.online() {
		d.failUnlessFull(s.Doubts.save(d))
	}
	if counts := s.Doubts.count(); len(counts) > 0 {
		s.logger.Warn("some logs may have lost records; each is compared with the other replicas of its partition before it leads",
			"afterReboot", counts[replicastatus.Rebooted], "short", counts[replicastatus.Short], "missing", counts[replicastatus.Missing])
	}
}

// load finds the doubts about the logs that the loader has opened at the broker's start. Call save afterwards, before the
// checkpoints are rewritten, because their old entries are the evidence for the doubts.
// doubtsFile.read uses fileID to find out whether the host has rebooted since the file was written.
func (d *Doubts) load(l *loader, fileID func(path string) (string, error)) {
	mayHaveLostWrites := map[*directory]bool{}
	saved := map[protocol.TopicPartition]replicastatus.Doubt{}
	for dir := range d.dirs.online() {
		logs, sameBoot, err := dir.doubtsFile.read(dir, fileID)
		if errors.Is(err, errDoubtsFile) {
			dir.logger.Warn("a file is damaged; the logs in its directory are compared with other replicas before they lead",
				"file", dir.join(doubtsFileName), "err", err)
		} else if err != nil {
			dir.fail(err)
		}
		// Unsynced records can be lost only if the host has rebooted without a clean stop of the broker. If only the process has
		// died, the kernel still has all that was written.
		uncleanReboot := !dir.lastStopClean && !sameBoot
		mayHaveLostWrites[dir] = uncleanReboot || err != nil // without a readable file, assume the worst
		for tp, doubt := range logs {
			saved[tp] = max(saved[tp], doubt)
		}
	}
	// Only the open logs get their saved doubts back. The logs of an offline directory are not open, so the next save drops their
	// doubts from the files of the online directories. The offline directory's file is not rewritten, and keeps them.
	for _, pl := range l.table.onlineLogs() {
		d.raise(pl.tp, saved[pl.tp])
		if mayHaveLostWrites[pl.dir] {
			d.raise(pl.tp, replicastatus.Rebooted)
		}
		if l.isShorterThanSaved(pl) {
			d.raise(pl.tp, replicastatus.Short)
		}
	}
}

// isShorterThanSaved reports whether a log ends before an offset that the checkpoint files had for it. It has lost records then.
func (l *loader) isShorterThanSaved(pl *partitionLog) bool {
	endsBeforeRecoveryPoint := pl.log.EndOffset() < l.onDisk[pl.dir][recoveryPoints][pl.tp]
	endsBeforeHighWatermark := pl.log.LostBelow() > 0
	return endsBeforeRecoveryPoint || endsBeforeHighWatermark
}
