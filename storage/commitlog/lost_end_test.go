package commitlog

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// syncedLog is a closed log with six batches of one record in its first segment.
type syncedLog struct {
	options   Options
	file      string
	batchSize int64
}

// newSyncedLog writes the log. With rolled, an empty segment follows.
func newSyncedLog(t *testing.T, indexInterval int32, rolled bool) syncedLog {
	o := testOptions(vfstest.NewMem())
	o.Config.IndexIntervalBytes = indexInterval
	l := mustOpen(t, o)
	for i := range int64(6) {
		appendTo(t, l, batchOf(t, 1, 1000+i), 0)
	}
	if rolled {
		must(t, l.Tier.RollIfOlder(0, time.Now().Add(time.Second)))
	}
	must(t, l.Close(context.Background()))
	o.RecoveryPoint = 6
	return syncedLog{o, filepath.Join(o.Dir, fileName(0, logSuffix)), int64(len(batchOf(t, 1, 1000)))}
}

// shortened returns the options for a copy whose first segment has this size.
func (s syncedLog) shortened(t *testing.T, size int64) Options {
	o := s.options
	o.FS = o.FS.(*vfstest.Mem).Kill()
	f, err := o.FS.OpenFile(s.file, os.O_RDWR, 0)
	must(t, err)
	must(t, f.Truncate(size))
	must(t, f.Close())
	return o
}

// A disk loses synced records. The log must end where its records end, also if an empty segment follows them.
func TestLogEndsWithItsLastRecord(t *testing.T) {
	for _, indexInterval := range []int32{0, 4096} {
		for _, rolled := range []bool{false, true} {
			log := newSyncedLog(t, indexInterval, rolled)
			for batches := range int64(6) {
				for _, torn := range []int64{0, 1, log.batchSize - 1} {
					for _, clean := range []bool{false, true} {
						o := log.shortened(t, batches*log.batchSize+torn)
						o.Clean = clean
						l := mustOpen(t, o)
						if l.EndOffset() != batches {
							t.Fatalf("interval %d, rolled %v, clean %v: %d batches and %d bytes end at offset %d", indexInterval, rolled, clean, batches, torn, l.EndOffset())
						}
						appendTo(t, l, batchOf(t, 1, 2000), 1)
						must(t, l.Close(context.Background()))
					}
				}
			}
		}
	}
}

// Compaction can remove the last batches of a segment. Their offsets must not be used again.
func TestEmptySegmentStaysAfterAGap(t *testing.T) {
	log := newSyncedLog(t, 0, true)
	for _, clean := range []bool{false, true} {
		o := log.shortened(t, 3*log.batchSize)
		o.Clean = clean
		for _, suffix := range []string{indexSuffix, timeSuffix} { // the cleaner writes new ones
			must(t, o.FS.Remove(filepath.Join(o.Dir, fileName(0, suffix))))
		}
		if end := mustOpen(t, o).EndOffset(); end != 6 {
			t.Errorf("clean %v: the log ends at %d, want 6", clean, end)
		}
	}
}
