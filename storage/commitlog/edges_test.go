package commitlog

import (
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// The time index of records from 1970 can have a single entry of zeros. In a file that was
// truncated to its used size, this is a real entry and not unused space.
func TestTimestampZero(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	l := mustOpen(t, o)
	appendTo(t, l, batchOf(t, 1, 0), 0)
	l = reopen(t, l, o)
	if offset, ts, _, err := l.Reader.OffsetForTimestamp(0, l.EndOffset()); err != nil || offset != 0 || ts != 0 {
		t.Errorf("timestamp 0 is at offset %d (%d), error %v; want offset 0", offset, ts, err)
	}
	if offset, ts, _, err := l.Reader.MaxTimestampOffset(); err != nil || offset != 0 || ts != 0 {
		t.Errorf("the newest timestamp is at offset %d (%d), error %v; want offset 0", offset, ts, err)
	}
}

// A large unusable snapshot does not take the disk offline.
func TestLargeSnapshotIsTriedAndRemoved(t *testing.T) {
	race.SkipSequential(t)
	mem := vfstest.NewMem()
	o := testOptions(mem)
	l := mustOpen(t, o)
	appendTo(t, l, batchOf(t, 3, 1000), 0)
	must(t, l.Close(t.Context()))
	name := filepath.Join(o.Dir, fileName(3, snapshotSuffix))
	f, err := mem.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	must(t, err)
	must(t, f.Truncate(65<<20))
	must(t, f.Close())
	for _, o.Clean = range []bool{true, false} {
		o.FS = mem.Kill()
		l = mustOpen(t, o)
		if l.EndOffset() != 3 {
			t.Errorf("clean %v: the log ends at %d, want 3", o.Clean, l.EndOffset())
		}
		l.Abandon()
	}
}

// file.delete.delay.ms can have the largest value of its type.
func TestLongestDeleteDelay(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	o.Config.FileDeleteDelayMS = math.MaxInt64
	l := mustOpen(t, o)
	for range 60 {
		appendTo(t, l, batchOf(t, 3, 1000), 0)
	}
	l.AdvanceHighWatermark(l.EndOffset())
	must(t, l.Retention.AdvanceStartOffset(l.EndOffset()))
	now := time.Now()
	if n, err := l.Retention.DeleteExpired(now); n == 0 || err != nil {
		t.Fatalf("retention deleted %d segments, error %v; want some", n, err)
	}
	if waiting, err := l.Retention.PurgeDeleted(now.Add(time.Hour), false); waiting == 0 || err != nil {
		t.Errorf("after an hour %d files wait for their removal, error %v; want some", waiting, err)
	}
}

// Operators delete index files that seem damaged, and segments from before Kafka 0.10.1 have no
// time index. Their records can still be found.
func TestMissingTimeIndex(t *testing.T) {
	mem := vfstest.NewMem()
	o := testOptions(mem)
	o.Config.SegmentBytes = 1500
	l := mustOpen(t, o)
	for i := range 60 {
		appendTo(t, l, batchOf(t, 1, int64(1000+10*i)), 0)
	}
	if len(l.segments.list()) < 3 {
		t.Fatalf("the log has %d segments, want at least 3", len(l.segments.list()))
	}
	must(t, l.Close(t.Context()))
	for _, s := range l.segments.list() {
		must(t, mem.Remove(filepath.Join(o.Dir, fileName(s.base, timeSuffix))))
	}
	o.Clean = true
	l = mustOpen(t, o)
	for i := range int64(60) {
		if offset, ts, _, err := l.Reader.OffsetForTimestamp(1000+10*i, 60); err != nil || offset != i || ts != 1000+10*i {
			t.Errorf("timestamp %d is at offset %d (%d), error %v; want offset %d", 1000+10*i, offset, ts, err, i)
		}
	}
	if offset, ts, _, err := l.Reader.MaxTimestampOffset(); err != nil || offset != 59 || ts != 1590 {
		t.Errorf("the newest timestamp is at offset %d (%d), error %v; want 59 (1590)", offset, ts, err)
	}
}

// The greatest timestamp can be requested during an append.
func TestMaxTimestampWhileAppending(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	o.Config.SegmentBytes = 1 << 20
	l := mustOpen(t, o)
	appendTo(t, l, batchOf(t, 1, 1000), 0)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := range 3000 {
			appendTo(t, l, batchOf(t, 1, int64(1001+i)), 0)
		}
	}()
	for asked := 0; ; asked++ {
		select {
		case <-done:
			return
		default:
		}
		if offset, _, _, err := l.Reader.MaxTimestampOffset(); offset < 0 || err != nil {
			t.Errorf("look-up %d of the newest timestamp: offset %d, error %v", asked, offset, err)
			<-done
			return
		}
	}
}

// A look-up in a segment that retention is removing does not report a failed disk.
func TestLookupsWhileRetentionDrops(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	o.Config.SegmentBytes = 400
	o.Config.FileDeleteDelayMS = 0
	l := mustOpen(t, o)
	done := make(chan struct{})
	appendTo(t, l, batchOf(t, 1, 1000), 0)
	go func() {
		defer close(done)
		for i := range int32(1000) {
			b := record.NewBuilder().SetProducer(1, 0, i).SetTransactional(true)
			b.Append(1001+int64(i), nil, []byte("value"))
			batch, err := b.Build()
			if err == nil {
				_, err = l.AppendAsLeader(batch, 0, record.Client)
			}
			if err == nil {
				_, err = l.AppendAsLeader(record.EndTxnMarker(1, 0, 0, false, 1001+int64(i)), 0, record.Coordinator)
			}
			if err != nil {
				t.Error(err)
			}
			l.AdvanceHighWatermark(l.EndOffset())
			if err := l.Retention.AdvanceStartOffset(l.EndOffset() - 1); err != nil {
				t.Error(err)
			}
			if _, err := l.Retention.DeleteExpired(time.Now()); err != nil {
				t.Error(err)
			}
		}
	}()
	for {
		select {
		case <-done:
			return
		default:
		}
		if _, _, _, err := l.Reader.OffsetForTimestamp(0, math.MaxInt64); err != nil {
			t.Errorf("timestamp: %v", err)
		}
		if _, _, _, err := l.Reader.MaxTimestampOffset(); err != nil {
			t.Errorf("newest timestamp: %v", err)
		}
		if _, err := l.Reader.AbortedTransactions(0, math.MaxInt64); err != nil {
			t.Errorf("aborted transactions: %v", err)
		}
		if t.Failed() {
			<-done
			return
		}
	}
}
