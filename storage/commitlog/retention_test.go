package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// A range stays readable during retention, truncation and Close.
func TestRangesOutliveTheirSegment(t *testing.T) {
	mem := vfstest.NewMem()
	o := testOptions(mem)
	o.Config.SegmentBytes = 200
	o.Config.RetentionBytes = 0
	l := mustOpen(t, o)
	var want [][]byte
	for range 6 {
		b := batchOf(t, 1, 1)
		appendTo(t, l, b, 0)
		want = append(want, bytes.Clone(b))
	}
	var held []Range
	for i := range int64(6) {
		r, err := l.Reader.Read(i, 1, 6, true)
		must(t, err)
		held = append(held, r)
	}
	must(t, l.TruncateTo(4))
	l.AdvanceHighWatermark(4)
	n, err := l.Retention.DeleteExpired(time.Now())
	if err != nil || n == 0 {
		t.Fatalf("retention deleted %d segments, error %v; want some", n, err)
	}
	_, err = l.Retention.PurgeDeleted(time.Now().Add(time.Hour), false)
	must(t, err)
	must(t, l.Close(t.Context()))
	must(t, mem.RemoveAll(o.Dir))
	for i := range held[:4] {
		got, err := held[i].AppendTo(nil)
		if err != nil || !bytes.Equal(got, want[i]) {
			t.Errorf("range %d has %x, error %v; want %x", i, got, err, want[i])
		}
	}
	for i := range held {
		held[i].Release()
	}
	if mem.OpenFiles() != 0 {
		t.Errorf("%d files are still open", mem.OpenFiles())
	}
}

func TestTopicIDAndRename(t *testing.T) {
	mem := vfstest.NewMem()
	o := testOptions(mem)
	o.Files = NewFileCache(1)
	l := mustOpen(t, o)
	id := protocol.NewTopicID()
	must(t, l.Metadata.SetTopicID(id))
	must(t, l.Metadata.SetTopicID(id))
	if err := l.Metadata.SetTopicID(protocol.NewTopicID()); !errors.Is(err, kerr.InconsistentTopicID) {
		t.Errorf("another topic id: error %v, want InconsistentTopicID", err)
	}
	appendTo(t, l, batchOf(t, 1, 1), 0)
	must(t, l.Rename("/logs/t-0.0123-delete"))
	appendTo(t, l, batchOf(t, 1, 2), 0)
	equalLines(t, readAll(t, l, 0, 2), []string{"0 e0 @1 value 0 of time 1", "1 e0 @2 value 0 of time 2"})
	o.Dir = "/logs/t-0.0123-delete"
	if l.Dir() != o.Dir {
		t.Errorf("Dir returned %s, want %s", l.Dir(), o.Dir)
	}
	l = reopen(t, l, o)
	if l.Metadata.TopicID() != id || l.EndOffset() != 2 {
		t.Errorf("opened again, the log has id %s and ends at %d, want %s and 2", l.Metadata.TopicID(), l.EndOffset(), id)
	}
}

func TestRetentionByTime(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	o.Config.SegmentBytes = 120
	o.Config.RetentionMS = 1000
	l := mustOpen(t, o)
	now := time.Now()
	for _, age := range []int64{5000, 500, 3000, 2000, 100} {
		appendTo(t, l, batchOf(t, 1, now.UnixMilli()-age), 0)
	}
	for _, c := range []struct {
		hw, start int64
		now       time.Time
	}{
		{0, 0, now}, // nothing above the high watermark
		{5, 1, now}, // the second is young, what follows must wait for it
		{5, 4, now.Add(600 * time.Millisecond)},
		{5, 5, now.Add(time.Hour)}, // the active one goes, too
	} {
		l.AdvanceHighWatermark(c.hw)
		_, err := l.Retention.DeleteExpired(c.now)
		must(t, err)
		if l.StartOffset() != c.start || l.BaseOffset() != c.start {
			t.Errorf("at %v with high watermark %d the log starts at %d, want %d", c.now.Sub(now), c.hw, l.StartOffset(), c.start)
		}
	}
	if l.EndOffset() != 5 || len(l.segments.list()) != 1 {
		t.Errorf("the log ends at %d with %d segments, want 5 with 1", l.EndOffset(), len(l.segments.list()))
	}
	if info := appendTo(t, l, batchOf(t, 1, now.UnixMilli()), 0); info.FirstOffset != 5 {
		t.Errorf("the next record got offset %d, want 5", info.FirstOffset)
	}
	cfg := *o.Config
	cfg.Delete = false
	l.SetConfig(&cfg)
	l.AdvanceHighWatermark(6)
	if n, err := l.Retention.DeleteExpired(now.Add(time.Hour)); n != 0 || err != nil {
		t.Errorf("retention deleted %d segments of a topic without the policy delete, error %v", n, err)
	}
}

func TestEpochQueries(t *testing.T) {
	l := mustOpen(t, testOptions(vfstest.NewMem()))
	for i, epoch := range []int32{2, 2, 5, 5, 9} {
		appendTo(t, l, batchOf(t, 1, int64(i)), epoch)
	}
	for _, c := range []struct {
		epoch, wantEpoch int32
		want             int64
	}{{9, 9, 5}, {10, -1, -1}, {1, 1, 0}, {2, 2, 2}, {4, 2, 2}, {5, 5, 4}, {8, 5, 4}, {-1, -1, -1}} {
		if e, o := l.Metadata.EndOffsetForEpoch(c.epoch); e != c.wantEpoch || o != c.want {
			t.Errorf("epoch %d ends as %d at %d, want %d at %d", c.epoch, e, o, c.wantEpoch, c.want)
		}
	}
	must(t, l.Metadata.AssignLeaderEpoch(12))
	must(t, l.Metadata.AssignLeaderEpoch(11)) // older than what is known
	must(t, l.Metadata.AssignLeaderEpoch(13)) // replaces 12, which has written nothing
	if e, o := l.Metadata.EndOffsetForEpoch(12); e != 9 || o != 5 {
		t.Errorf("epoch 12 ends at %d in epoch %d, want 5 in epoch 9", o, e)
	}
	l.AdvanceHighWatermark(5)
	must(t, l.Retention.AdvanceStartOffset(3))
	if got, want := fmt.Sprint(l.Metadata.epochs.entries), "[{5 3} {9 4} {13 5}]"; got != want {
		t.Errorf("epochs are %v, want %v", got, want)
	}
	// An epoch without records is forgotten, as in Kafka.
	l = reopen(t, l, testOptions(l.dir.fs))
	if got, want := fmt.Sprint(l.Metadata.epochs.entries), "[{5 3} {9 4}]"; got != want {
		t.Errorf("reopened, epochs are %v, want %v", got, want)
	}
}

// Only a closed log may be called clean.
func TestCloseAfterAbandon(t *testing.T) {
	l := mustOpen(t, testOptions(vfstest.NewMem()))
	must(t, l.Close(t.Context()))
	must(t, l.Close(t.Context()))
	l.Abandon()
	must(t, l.Close(t.Context()))

	l = mustOpen(t, testOptions(vfstest.NewMem()))
	appendTo(t, l, batchOf(t, 1, 1), 0)
	l.Abandon()
	if err := l.Close(t.Context()); !errors.Is(err, ErrClosed) {
		t.Errorf("Close after Abandon returned %v, want ErrClosed", err)
	}
	for name, err := range map[string]error{
		"append":   func() error { _, err := l.AppendAsFollower(batchOf(t, 1, 1), 0); return err }(),
		"sync":     l.Flusher.Sync(1),
		"truncate": l.TruncateTo(0),
		"retain":   func() error { _, err := l.Retention.DeleteExpired(time.Now()); return err }(),
		"start":    l.Retention.AdvanceStartOffset(0),
		"epoch":    l.Metadata.AssignLeaderEpoch(9),
		"read":     func() error { _, err := l.Reader.Read(0, 1, 1, true); return err }(),
	} {
		if !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("%s after Abandon returned %v, want KafkaStorageError", name, err)
		}
	}
}

// Kafka compares logs by this file when it takes over, so it must not stay behind for long.
func TestRetentionWritesMovedEpochs(t *testing.T) {
	mem := vfstest.NewMem()
	o := testOptions(mem)
	l := mustOpen(t, o)
	must(t, l.Metadata.AssignLeaderEpoch(7))
	appendTo(t, l, batchOf(t, 10, 1), 7)
	l.AdvanceHighWatermark(10)
	must(t, l.Retention.AdvanceStartOffset(8))
	if n, err := l.Retention.DeleteExpired(time.Now()); n != 0 || err != nil {
		t.Fatalf("retention deleted %d segments, error %v; want none", n, err)
	}
	written, err := vfs.ReadFile(mem, filepath.Join(o.Dir, epochsFile), 1000)
	if want := "0\n1\n7 8\n"; err != nil || string(written) != want {
		t.Errorf("the file of epochs is %q (%v), want %q", written, err, want)
	}
}
