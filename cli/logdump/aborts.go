package logdump

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

const abortedEntrySize = 34

// transaction has records in the log.
type transaction struct {
	producer    int64
	first, last int64       // offsets of its records
	marker      int64       // the offset of its abort marker
	position    int64       // of that marker
	source      segmentFile // has its last records
}

// segmentFile identifies a segment that was read.
type segmentFile struct {
	path string
	info os.FileInfo
}

// isReplaced reports whether a broker has deleted or compacted the segment meanwhile.
func (f segmentFile) isReplaced() bool {
	now, err := os.Stat(f.path)
	return err != nil || !os.SameFile(now, f.info)
}

// abortIndex looks up transactions in a .txnindex, in the order of their markers.
type abortIndex struct {
	f        *window // nil if it cannot be opened
	position int64
}

func openAbortIndex(path string) *abortIndex {
	f, _ := openWindow(path) // a file that cannot be opened has no entries
	return &abortIndex{f: f}
}

func (x *abortIndex) close() {
	if x != nil && x.f != nil {
		x.f.close()
	}
}

// has reports whether an entry covers the records of t from the offset start on.
func (x *abortIndex) has(t transaction, start int64) bool {
	for ; x.f != nil; x.position += abortedEntrySize {
		e := x.f.read(x.position, abortedEntrySize)
		if len(e) < abortedEntrySize {
			break
		}
		if entry := commitlog.ParseAbortedTxn(e); entry.LastOffset >= t.marker {
			return entry.LastOffset == t.marker && entry.ProducerID == t.producer && entry.FirstOffset <= max(t.first, start)
		}
	}
	return false
}

// mostUnindexed is how many transactions without an entry are kept for a second look.
const mostUnindexed = 1000

func (s *segment) stem() string { return strings.TrimSuffix(s.path, ".log") }

// aborted looks for the entry of an aborted transaction.
func (s *segment) aborted(t transaction) {
	if t.last < s.logStart || len(s.unindexed) == mostUnindexed {
		return
	}
	if s.aborts == nil {
		s.aborts = openAbortIndex(s.stem() + ".txnindex")
	}
	if !s.aborts.has(t, s.logStart) {
		s.unindexed = append(s.unindexed, t)
	}
}

// checkAborts reports the first aborted transaction that the index lacks. listed says that the index is examined too.
func (s *segment) checkAborts(listed bool) {
	path := s.stem() + ".txnindex"
	// Brokers build all indexes again if the .index is missing, but they do not miss this one.
	if len(s.unindexed) == 0 || isGone(s.stem()+".index") {
		return
	}
	isActive := !s.isCompleteAt(s.unindexed[0].marker)
	if isActive && time.Since(s.file.info.ModTime()) < time.Minute {
		time.Sleep(time.Second) // a broker writes the entry after the marker
	}
	if !isGone(path+".swap") || isGone(path) && !isGone(path+".deleted") {
		return // a broker is replacing or deleting the segment
	}
	index := openAbortIndex(path)
	defer index.close()
	s.f.grown() // a follower may have truncated it
	i := slices.IndexFunc(s.unindexed, func(t transaction) bool {
		return !index.has(t, s.logStart) && t.position < s.f.size && !t.source.isReplaced()
	})
	if i < 0 || s.file.isReplaced() {
		return
	}
	var hint string
	if isActive {
		hint = "; after a crash or on a full disk, the broker writes the newest entries later"
	}
	switch t := s.unindexed[i]; {
	case isGone(path):
		s.missing(path, "the index of aborted transactions is missing, so consumers with read_committed get their records%s", hint)
	case !listed || s.examineQuietly(path, nil).problems() == 0: // otherwise it is reported with its cause
		s.missing(path, "the index lacks the aborted transaction of producer %d from offset %d to %d, so consumers with read_committed get its records%s", t.producer, t.first, t.marker, hint)
	}
}

// isCompleteAt reports whether a later segment or snapshot shows that the broker has written the entry of a marker.
func (s *segment) isCompleteAt(marker int64) bool {
	return hasFile(filepath.Dir(s.path), func(f fileName) bool {
		return (f.suffix == ".log" || f.suffix == ".snapshot") && f.base > marker
	})
}

// checkAbortsOfIndex reads the segment of a .txnindex that is examined alone, and shows what the index lacks.
func (d *Dump) checkAbortsOfIndex(path string) {
	d.examineQuietly(strings.TrimSuffix(path, ".txnindex")+".log", func(problem Item) {
		if problem.Fields[0].Value == path {
			d.Totals.Damaged++
			d.show(Problems, problem.Type, problem.Fields...)
		}
	})
}

// examineQuietly examines another file without showing or counting anything. found may be nil.
func (d *Dump) examineQuietly(path string, found func(problem Item)) Totals {
	quiet := Dump{To: math.MaxInt64, Topic: d.Topic, MaxBatch: d.MaxBatch, Show: func(problem Item) error {
		if found != nil {
			found(problem)
		}
		return nil
	}}
	quiet.file(path, filepath.Ext(path) == ".txnindex") // then its segment has been examined
	return quiet.Totals
}
