package logdump

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// This file checks that each aborted transaction of a segment has an entry in the segment's .txnindex. Without that entry,
// consumers with read_committed get the aborted records. A running broker may change the files, so the check has two steps.
// While the segment is read, lookUpAborted adds each transaction that has no entry to segment.unindexed. At the end of the
// segment, checkAborts looks these up a second time, and reports the first that is still missing.

// transaction is a transaction whose records were found in the log.
type transaction struct {
	producer       int64
	first, last    int64           // the offsets of its first and last record
	markerOffset   int64           // the offset of its abort marker
	markerPosition int64           // the position of that marker in its file
	lastSegment    segmentIdentity // the segment with its last records
}

// segmentIdentity identifies a segment that was read.
type segmentIdentity struct {
	path string
	info os.FileInfo
}

// isDeletedOrCompacted reports whether a broker has deleted or compacted the segment meanwhile.
func (f segmentIdentity) isDeletedOrCompacted() bool {
	now, err := os.Stat(f.path)
	return err != nil || !os.SameFile(now, f.info)
}

// maxUnindexed is how many transactions without an entry are kept for a second look.
const maxUnindexed = 1000

// stem returns the path without its suffix, which all files of the segment share.
func (s *segment) stem() string { return strings.TrimSuffix(s.path, ".log") }

func (s *segment) txnIndexPath() string { return s.stem() + ".txnindex" }

// lookUpAborted looks up an aborted transaction in the index, and adds it to s.unindexed if the entry is missing.
func (s *segment) lookUpAborted(t transaction) {
	// No consumer can get the records below the log start offset, so a transaction that ends there needs no entry.
	isDeleted := t.last < s.chain.logStart
	if isDeleted || len(s.unindexed) == maxUnindexed {
		return
	}
	if s.txnIndex == nil {
		s.txnIndex = openTxnIndex(s.txnIndexPath())
	}
	if !s.txnIndex.has(t, s.chain.logStart) {
		s.unindexed = append(s.unindexed, t)
	}
}

// checkAborts reports the first aborted transaction that the .txnindex lacks.
func (s *segment) checkAborts(scope dumpScope) {
	if len(s.unindexed) == 0 {
		return
	}
	// Without the offset index, missing entries do no harm: a broker then rebuilds all indexes of the segment.
	if isGone(s.stem() + ".index") {
		return
	}
	entryMayComeLater := !s.isEntryOverdue(s.unindexed[0].markerOffset)
	if entryMayComeLater && time.Since(s.identity.info.ModTime()) < time.Minute {
		time.Sleep(time.Second) // a broker seems to be running: it has written the marker, and needs a moment for the entry
	}
	t, found := s.firstStillUnindexed()
	if !found {
		return
	}
	var hint string
	if entryMayComeLater {
		hint = "; after a crash or on a full disk, the broker writes the newest entries later"
	}
	path := s.txnIndexPath()
	switch {
	case isGone(path):
		s.reportMissing(path, "the index of aborted transactions is missing, so consumers with read_committed get their records%s", hint)
	case scope == wholeDirectory && s.isIndexDamaged(path):
		// The index's own check reports the damage, so it is not reported twice.
	default:
		s.reportMissing(path, "the index lacks the aborted transaction of producer %d from offset %d to %d, "+
			"so consumers with read_committed get its records%s", t.producer, t.first, t.markerOffset, hint)
	}
}

// firstStillUnindexed opens the .txnindex again, and returns the first transaction of s.unindexed that still has no entry. A
// transaction does not count if a broker has removed its marker or its records meanwhile.
func (s *segment) firstStillUnindexed() (_ transaction, found bool) {
	if isBeingReplaced(s.txnIndexPath()) { // the file may not belong to the segment that was read
		return transaction{}, false
	}
	txnIndex := openTxnIndex(s.txnIndexPath())
	defer txnIndex.close()
	s.reader.refreshSize() // a follower may have truncated the segment
	i := slices.IndexFunc(s.unindexed, func(t transaction) bool {
		markerExists := t.markerPosition < s.reader.size
		return !txnIndex.has(t, s.chain.logStart) && markerExists && !t.lastSegment.isDeletedOrCompacted()
	})
	if i < 0 || s.identity.isDeletedOrCompacted() {
		return transaction{}, false
	}
	return s.unindexed[i], true
}

// isBeingReplaced reports whether a broker is replacing or deleting a file of a segment. A replacement has the suffix .swap
// until it takes the file's place. A file is renamed to the suffix .deleted before its deletion.
func isBeingReplaced(path string) bool {
	if !isGone(path + ".swap") {
		return true
	}
	return isGone(path) && !isGone(path+".deleted")
}

// isEntryOverdue reports whether the broker must have written the index entry of a marker by now. It does so before it creates
// a later segment or producer snapshot.
func (s *segment) isEntryOverdue(markerOffset int64) bool {
	return hasFile(filepath.Dir(s.path), func(f fileName) bool {
		return (f.suffix == ".log" || f.suffix == ".snapshot") && f.base > markerOffset
	})
}
