package commitlog

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func compactedOptions(fsys vfs.FS) Options {
	o := testOptions(fsys)
	o.Config.Compact, o.Config.Delete = true, false
	o.Config.SegmentBytes = 1000
	o.CleanedOffset = notCleaned
	return o
}

// newCompacted returns a log with some segments. All except the active one are stable.
func newCompacted(t testing.TB, o Options) *Log {
	t.Helper()
	l := mustOpen(t, o)
	for i := range 60 {
		appendTo(t, l, batchOf(t, 1+i%2, 1700000000000+int64(10*i)), 0)
	}
	l.AdvanceHighWatermark(l.EndOffset())
	if len(l.Sealed()) < 5 {
		t.Fatalf("the log has %d sealed segments, want at least 5", len(l.Sealed()))
	}
	return l
}

// halve replaces segments with one that has every second batch and the last one.
func halve(c *Compaction, old []Sealed, modified time.Time) error {
	r, err := c.Replace(old)
	if err != nil {
		return err
	}
	defer r.Discard()
	n := 0
	for _, s := range old {
		in, err := s.Open(s.BaseOffset, 300)
		if err != nil {
			return err
		}
		defer in.Close()
		for {
			b, last, err := in.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				return err
			}
			if n++; n%2 == 0 || last+1 == old[len(old)-1].NextOffset {
				if err := r.Append(b); err != nil {
					return err
				}
			}
		}
	}
	return r.Finish(modified)
}

func begin(t testing.TB, l *Log) *Compaction {
	t.Helper()
	c, err := l.Compactor.Begin()
	must(t, err)
	return c
}

// offsetsOf returns the base offsets of the batches that can be read.
func offsetsOf(t testing.TB, l *Log) []string {
	t.Helper()
	var offsets []string
	for _, line := range readAll(t, l, l.StartOffset(), l.EndOffset()) {
		offset, _, _ := strings.Cut(line, " ")
		offsets = append(offsets, offset)
	}
	return offsets
}

func TestReplaceSegments(t *testing.T) {
	fsys := vfstest.NewMem()
	o := compactedOptions(fsys)
	l := newCompacted(t, o)
	sealed := l.Sealed()
	before := readAll(t, l, 0, l.EndOffset())
	held, err := l.Reader.Read(sealed[1].BaseOffset, 10_000, l.EndOffset(), true)
	must(t, err)
	heldBefore, err := held.AppendTo(nil)
	must(t, err)
	modified := time.UnixMilli(1_600_000_000_000)

	must(t, halve(begin(t, l), sealed[1:4], modified))

	// A range that was held before stays readable.
	heldAfter, err := held.AppendTo(nil)
	must(t, err)
	if string(heldAfter) != string(heldBefore) {
		t.Error("the range that was read before has changed")
	}
	held.Release()
	now := l.Sealed()
	if len(now) != len(sealed)-2 || now[1].BaseOffset != sealed[1].BaseOffset || now[1].NextOffset != sealed[3].NextOffset {
		t.Fatalf("segments %v, want %v with the second to fourth as one", now, sealed)
	}
	if m, err := now[1].Modified(); err != nil || !m.Equal(modified) {
		t.Errorf("the new segment was modified at %v, error %v; want %v", m, err, modified)
	}
	after := readAll(t, l, 0, l.EndOffset())
	if len(after) >= len(before) || slices.ContainsFunc(after, func(line string) bool { return !slices.Contains(before, line) }) {
		t.Errorf("%d records after the replacement, %d before; want a part of them", len(after), len(before))
	}
	for _, name := range dirNames(t, fsys, o.Dir) {
		if strings.Contains(name, cleanedSuffix) || strings.Contains(name, swapSuffix) {
			t.Errorf("the temporary file %s still exists", name)
		}
	}
	// Look-ups find the remaining records.
	for _, line := range after {
		var offset, epoch, ts int64
		fmt.Sscanf(line, "%d e%d @%d", &offset, &epoch, &ts)
		if got, _, _, err := l.Reader.OffsetForTimestamp(ts, l.EndOffset()); err != nil || got != offset {
			t.Errorf("timestamp %d is at offset %d, error %v; want %d", ts, got, err, offset)
		}
		equalLines(t, readAll(t, l, offset, l.EndOffset())[:1], []string{line})
	}
	equalLines(t, readAll(t, reopen(t, l, o), 0, l.EndOffset()), after)
}

// The replaced files are removed after the usual delay, and no others.
func TestReplacedFilesWaitForTheirRemoval(t *testing.T) {
	fsys := vfstest.NewMem()
	o := compactedOptions(fsys)
	l := newCompacted(t, o)
	want := readAll(t, l, 0, l.EndOffset())
	sealed := l.Sealed()
	for range 2 { // the second time files of the same name are waiting already
		must(t, halve(begin(t, l), l.Sealed()[:2], time.Now()))
	}
	if waiting, err := l.Retention.PurgeDeleted(time.Now(), false); err != nil || waiting == 0 {
		t.Errorf("%d replaced files wait for their removal, error %v; want some", waiting, err)
	}
	if waiting, err := l.Retention.PurgeDeleted(time.Now().Add(2*time.Minute), false); err != nil || waiting != 0 {
		t.Errorf("%d replaced files still wait after two minutes, error %v; want none", waiting, err)
	}
	for _, name := range dirNames(t, fsys, o.Dir) {
		if strings.HasSuffix(name, deletedSuffix) {
			t.Errorf("the deleted file %s still exists", name)
		}
	}
	got := readAll(t, l, 0, l.EndOffset())
	if len(got) >= len(want) || got[len(got)-1] != want[len(want)-1] {
		t.Errorf("%d records of %d", len(got), len(want))
	}
	if l.Sealed()[0].NextOffset != sealed[2].NextOffset {
		t.Errorf("segments %v, want the first to end at %d", l.Sealed(), sealed[2].NextOffset)
	}
}

// A record must not be removed in favour of a newer one that was truncated.
func TestTruncationEndsACompaction(t *testing.T) {
	fsys := vfstest.NewMem()
	o := compactedOptions(fsys)
	l := newCompacted(t, o)
	c := begin(t, l)
	sealed := l.Sealed()
	must(t, l.TruncateTo(sealed[4].BaseOffset))
	want := readAll(t, l, 0, l.EndOffset())
	if err := halve(c, sealed[:2], time.Now()); !errors.Is(err, ErrCompactionObsolete) {
		t.Errorf("a replacement after a truncation: error %v, want ErrCompactionObsolete", err)
	}
	if err := c.Done(20); !errors.Is(err, ErrCompactionObsolete) {
		t.Errorf("the end of a compaction after a truncation: error %v, want ErrCompactionObsolete", err)
	}
	equalLines(t, readAll(t, l, 0, l.EndOffset()), want)
	for _, name := range dirNames(t, fsys, o.Dir) {
		if strings.HasSuffix(name, cleanedSuffix) {
			t.Errorf("the temporary file %s still exists", name)
		}
	}

	c = begin(t, l)
	must(t, c.Done(sealed[2].BaseOffset))
	if got := l.Compactor.CleanedOffset(); got != sealed[2].BaseOffset {
		t.Errorf("cleaned offset %d, want %d", got, sealed[2].BaseOffset)
	}
	told := 0
	l.Metadata.onTruncate = func(protocol.TopicPartition) error { told++; return nil }
	must(t, l.TruncateTo(sealed[1].BaseOffset))
	if got := l.Compactor.CleanedOffset(); got != sealed[1].BaseOffset || told != 1 {
		t.Errorf("cleaned offset %d after a truncation to %d, reported %d times; want %d, once", got, l.EndOffset(), told, sealed[1].BaseOffset)
	}
	must(t, l.TruncateFullyAndStartAt(5))
	if got := l.Compactor.CleanedOffset(); got != notCleaned {
		t.Errorf("cleaned offset %d after the log was restarted at another offset, want none", got)
	}
}

func TestRetentionEndsACompaction(t *testing.T) {
	l := newCompacted(t, compactedOptions(vfstest.NewMem()))
	c := begin(t, l)
	sealed := l.Sealed()
	must(t, l.Retention.AdvanceStartOffset(sealed[1].BaseOffset))
	if n, err := l.Retention.DeleteExpired(time.Now()); n != 1 || err != nil {
		t.Fatal(n, err)
	}
	if err := halve(c, sealed[:2], time.Now()); err == nil {
		t.Error("a segment that retention has deleted was replaced")
	}
	must(t, halve(c, sealed[1:3], time.Now()))
	if got := offsetsOf(t, l); got[0] == "0" {
		t.Error("the deleted records have come back")
	}
}

// While a compaction is running, a log's directory can be abandoned and another log created
// with the same name.
func TestAbandonEndsACompaction(t *testing.T) {
	fsys := vfstest.NewMem()
	o := compactedOptions(fsys)
	l := newCompacted(t, o)
	c := begin(t, l)
	r, err := c.Replace(l.Sealed()[:2])
	must(t, err)
	b := batchOf(t, 1, 5)
	must(t, r.Append(b))
	l.Abandon()
	must(t, fsys.Rename(o.Dir, "/logs/deleted"))
	other := mustOpen(t, o)
	names := dirNames(t, fsys, o.Dir)
	if err := r.Finish(time.Now()); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("replacement in an abandoned log: error %v, want KafkaStorageError", err)
	}
	if _, err := c.Replace(l.Sealed()[:2]); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("new replacement in an abandoned log: error %v, want KafkaStorageError", err)
	}
	if _, err := l.Compactor.Begin(); !errors.Is(err, ErrClosed) {
		t.Errorf("new compaction of an abandoned log: error %v, want ErrClosed", err)
	}
	if got := dirNames(t, fsys, o.Dir); !slices.Equal(got, names) {
		t.Errorf("the log that was opened afterwards has the files %v, want %v", got, names)
	}
	appendTo(t, other, batchOf(t, 1, 5), 0)
}

func TestCompactionOnAFullDisk(t *testing.T) {
	mem := vfstest.NewMem()
	l := newCompacted(t, compactedOptions(mem))
	want := readAll(t, l, 0, l.EndOffset())
	c := begin(t, l)
	mem.SetCapacity(mem.Used() + 100)
	err := halve(c, l.Sealed()[:3], time.Now())
	if !vfs.IsNoSpace(err) || l.Err() != nil {
		t.Fatalf("compaction on a full disk: error %v, state of the log %v; want no room, and a log that works", err, l.Err())
	}
	equalLines(t, readAll(t, l, 0, l.EndOffset()), want)
	for _, name := range dirNames(t, mem, "/logs/t-0") {
		if strings.HasSuffix(name, cleanedSuffix) {
			t.Errorf("the temporary file %s still exists", name)
		}
	}
	mem.SetCapacity(1 << 30)
	must(t, halve(c, l.Sealed()[:3], time.Now()))
	if got := readAll(t, l, 0, l.EndOffset()); len(got) >= len(want) {
		t.Errorf("%d records of %d", len(got), len(want))
	}
}

// An index has no more entries than segment.index.bytes allows, however many batches the
// segment has.
func TestReplacementKeepsToTheIndexSize(t *testing.T) {
	o := compactedOptions(vfstest.NewMem())
	l := newCompacted(t, o)
	cfg := *l.Config()
	cfg.IndexIntervalBytes, cfg.SegmentIndexBytes = 0, 48
	l.SetConfig(&cfg)
	must(t, halve(begin(t, l), l.Sealed()[:4], time.Now()))
	offsets, times, err := l.Sealed()[0].IndexBytes()
	if err != nil || offsets > 48 || times > 48 || offsets == 0 {
		t.Errorf("indexes of %d and %d bytes, error %v; want 1 to 48", offsets, times, err)
	}
	for _, offset := range offsetsOf(t, l) {
		var at int64
		fmt.Sscan(offset, &at)
		if got := readAll(t, l, at, l.EndOffset()); len(got) == 0 || !strings.HasPrefix(got[0], offset+" ") {
			t.Errorf("read at %s: %v, want this record first", offset, got)
		}
	}
}
