package commitlog

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

const (
	oldTimestamp = 1 << 20
	newTimestamp = 1<<40 + oldTimestamp // one bit away
	ageLimitMS   = 1000
)

// agedLog returns a restarted log of two segments. The first has five old batches and then a new one, and one of its files is changed.
func agedLog(t *testing.T, suffix string, change func([]byte) []byte) (*Log, *vfstest.Mem) {
	t.Helper()
	mem := vfstest.NewMem()
	o := testOptions(mem)
	o.Config.IndexIntervalBytes = 1
	o.Config.RetentionMS = ageLimitMS
	l := mustOpen(t, o)
	for i := range int64(5) {
		appendTo(t, l, batchOf(t, 1, oldTimestamp-5+i), 0)
	}
	appendTo(t, l, batchOf(t, 1, newTimestamp), 0)
	l.mu.Lock()
	err := l.appender.roll(l.EndOffset())
	l.mu.Unlock()
	must(t, err)
	appendTo(t, l, batchOf(t, 1, 2*newTimestamp), 0)
	l.AdvanceHighWatermark(l.EndOffset())
	must(t, l.Close(t.Context()))
	name := filepath.Join(o.Dir, fileName(0, suffix))
	data, err := vfs.ReadFile(mem, name, 1<<20)
	must(t, err)
	must(t, vfs.WriteFileAtomic(mem, name, change(data)))
	must(t, mem.SetModTime(filepath.Join(o.Dir, fileName(0, logSuffix)), time.UnixMilli(oldTimestamp)))
	o.Clean, o.RecoveryPoint, o.HighWatermark = true, l.EndOffset(), l.EndOffset()
	return mustOpen(t, o), mem
}

func wantDeleted(t *testing.T, l *Log, nowMS int64, want int, when string) {
	t.Helper()
	if n, err := l.Retention.DeleteExpired(time.UnixMilli(nowMS)); n != want || err != nil {
		t.Fatalf("%s: retention has deleted %d segments, error %v; want %d", when, n, err, want)
	}
}

func withoutLastTimeEntry(index []byte) []byte { return index[:len(index)-timeEntrySize] }

func TestDamagedTimeIndexDeletesNoSegment(t *testing.T) {
	changes := map[string]func([]byte) []byte{
		"an older version": withoutLastTimeEntry,
		"zeros":            func(index []byte) []byte { return make([]byte, len(index)) },
	}
	for bit := range 8 * timeEntrySize {
		changes[fmt.Sprint("bit ", bit)] = func(index []byte) []byte {
			index[len(index)-timeEntrySize+bit/8] ^= 1 << (bit % 8)
			return index
		}
	}
	for name, change := range changes {
		l, _ := agedLog(t, timeSuffix, change)
		wantDeleted(t, l, newTimestamp+ageLimitMS, 0, name)
	}
	l, _ := agedLog(t, timeSuffix, func(index []byte) []byte { return index })
	wantDeleted(t, l, newTimestamp+ageLimitMS+1, 1, "an intact index")
}

func TestSegmentOfUnprovenAgeStillGoesForOtherReasons(t *testing.T) {
	l, _ := agedLog(t, timeSuffix, withoutLastTimeEntry)
	wantDeleted(t, l, newTimestamp, 0, "by time")
	if !l.Damaged() {
		t.Error("the index is not reported")
	}
	must(t, l.Retention.AdvanceStartOffset(6))
	wantDeleted(t, l, newTimestamp, 1, "after DeleteRecords")

	l, _ = agedLog(t, timeSuffix, withoutLastTimeEntry)
	cfg := *l.Config()
	cfg.RetentionBytes = 1
	l.SetConfig(&cfg)
	wantDeleted(t, l, newTimestamp, 1, "by size")
}

func markUnrepairable(l *Log) {
	l.changeDamage(func(list []damage) []damage {
		for i := range list {
			list[i].unrepairable = true
		}
		return list
	})
}

func TestUnrepairableSegmentExpires(t *testing.T) {
	const due = newTimestamp + ageLimitMS + 1
	l, mem := agedLog(t, logSuffix, func(log []byte) []byte {
		log[len(log)-1] ^= 1
		return log
	})
	wantDeleted(t, l, due, 0, "before the repair")
	markUnrepairable(l)
	must(t, mem.SetModTime(l.segments.list()[0].file.path(), time.UnixMilli(newTimestamp+1)))
	wantDeleted(t, l, due, 0, "with a newer file")
	wantDeleted(t, l, due+1, 1, "with an old file")

	l, _ = agedLog(t, timeSuffix, withoutLastTimeEntry)
	wantDeleted(t, l, due-1, 0, "before the repair")
	markUnrepairable(l)
	wantDeleted(t, l, due-1, 0, "with a newer intact batch")
	wantDeleted(t, l, due, 1, "with old batches")
}
