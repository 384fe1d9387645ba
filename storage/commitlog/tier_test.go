package commitlog

import (
	"errors"
	"io"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// tieredOptions describe a tiered log in a durable directory. Its local retention keeps nothing.
func tieredOptions(t testing.TB, fsys vfs.FS) Options {
	o := testOptions(fsys)
	o.Config.RemoteStorage, o.Config.LocalRetentionMS, o.HasStartOffset = true, -1, true
	must(t, errors.Join(fsys.MkdirAll(o.Dir, 0o755), fsys.SyncDir("/logs"), fsys.SyncDir("/")))
	return o
}

// newTiered returns a log with four sealed segments of ten offsets, and an empty one. Segment i has epoch i.
// A transaction of producer 7 has the offsets 10 to 19, and is aborted at 20.
func newTiered(t *testing.T, o Options) *Log {
	t.Helper()
	l, now := mustOpen(t, o), time.Now().UnixMilli()
	for epoch := range int32(4) {
		b := record.NewBuilder()
		switch epoch {
		case 1:
			b.SetProducer(7, 0, 0).SetTransactional(true)
		case 2:
			appendWith(t, l, record.EndTxnMarker(7, 0, 1, false, now), epoch, record.Coordinator)
		}
		for range 10 - l.EndOffset()%10 {
			b.Append(now, nil, []byte("v"))
		}
		batch, err := b.Build()
		must(t, err)
		appendTo(t, l, batch, epoch)
		must(t, l.Tier.RollIfOlder(0, time.Now()))
	}
	l.AdvanceHighWatermark(40)
	return l
}

var tieredEpochs = []remote.Epoch{{Epoch: 0, Start: 0}, {Epoch: 1, Start: 10}, {Epoch: 2, Start: 20}, {Epoch: 3, Start: 30}}

// dropBelow applies retention after the offsets below next were uploaded.
func dropBelow(t *testing.T, l *Log, next int64) {
	t.Helper()
	l.Tier.SetUploaded(next-1, l.Metadata.EpochAt(next-1))
	_, err := l.Retention.DeleteExpired(time.Now())
	must(t, err)
}

func openSealed(t *testing.T, l *Log, from int64) *SealedFiles {
	t.Helper()
	f, err := l.Tier.Open(from)
	if f == nil {
		t.Fatalf("no segment to upload at %d, error %v", from, err)
	}
	t.Cleanup(f.Release)
	return f
}

func wantRange(t *testing.T, l *Log, start, local, end int64) {
	t.Helper()
	if l.StartOffset() != start || l.LocalStartOffset() != local || l.EndOffset() != end {
		t.Fatalf("start %d, local start %d, end %d; want %d, %d, %d", l.StartOffset(), l.LocalStartOffset(), l.EndOffset(), start, local, end)
	}
}

func wantEpochs(t *testing.T, l *Log, want []remote.Epoch) {
	t.Helper()
	if got := l.Tier.Lineage().Epochs; !slices.Equal(got, want) {
		t.Fatalf("the epochs are %v, want %v", got, want)
	}
}

func TestLocalRetentionWaitsForTheUpload(t *testing.T) {
	o := tieredOptions(t, vfstest.NewMem())
	o.Config.RetentionBytes = 0 // this limit is not the log's job
	l := newTiered(t, o)
	held := openSealed(t, l, 0)
	for _, c := range []struct{ uploaded, local int64 }{{0, 0}, {9, 0}, {10, 10}, {29, 20}} {
		dropBelow(t, l, c.uploaded)
		wantRange(t, l, 0, c.local, 40)
	}
	wantEpochs(t, l, tieredEpochs)
	if _, err := io.ReadAll(held.Log); err != nil {
		t.Errorf("a deleted segment that is being uploaded: %v", err)
	}
	if _, err := l.Reader.ReadRecords(19, 1, 40, true); !errors.Is(err, ErrRemote) || errors.Is(err, kerr.OffsetOutOfRange) {
		t.Errorf("a remote read: error %v, want only ErrRemote", err)
	}
	if _, err := l.Reader.AbortedTransactions(19, 30); !errors.Is(err, ErrRemote) {
		t.Errorf("remote transactions: error %v, want ErrRemote", err)
	}
	must(t, l.Retention.AdvanceStartOffset(15))
	wantRange(t, l, 15, 20, 40)
	if _, err := l.Reader.Read(14, 1, 40, true); !errors.Is(err, kerr.OffsetOutOfRange) {
		t.Errorf("a read below the start: error %v, want OffsetOutOfRange", err)
	}
	must(t, l.Retention.AdvanceStartOffset(35))
	if dropBelow(t, l, 0); l.BaseOffset() != 30 {
		t.Errorf("the first segment is at %d, want 30: deleted records need no upload", l.BaseOffset())
	}
}

func TestUploadedOffsetFollowsTruncation(t *testing.T) {
	l := newTiered(t, tieredOptions(t, vfstest.NewMem()))
	l.Tier.SetUploaded(39, 3)
	must(t, l.TruncateTo(30))
	l.Tier.SetUploaded(39, 2)
	appendTo(t, l, batchOf(t, 10, 1), 4)
	if l.Tier.SetUploaded(39, 3); l.Tier.Uploaded() != 29 {
		t.Errorf("the uploaded offset is %d, want 29", l.Tier.Uploaded())
	}
}

func TestBacklog(t *testing.T) {
	o := tieredOptions(t, vfstest.NewMem())
	l := newTiered(t, o)
	active := appendTo(t, l, batchOf(t, 1, 1), 3).Bytes
	l.Tier.SetUploaded(24, 2)
	b, size := l.Tier.Backlog(), l.Sealed()[2].Size+l.Sealed()[3].Size
	if want := (Backlog{2, size, b.Since, false, size + int64(active), 20}); b != want || b.Since.IsZero() {
		t.Errorf("the backlog is %+v, want %+v with a time", b, want)
	}
	must(t, l.TruncateTo(20)) // opens the transaction again
	l.Tier.SetUploaded(9, 0)
	if f, err := l.Tier.Open(10); f != nil || err != nil || !l.Tier.Backlog().Unstable {
		t.Errorf("an open transaction: segment %v, error %v, backlog %+v", f, err, l.Tier.Backlog())
	}
}

// Record timestamps in the future hold up neither a roll nor the deletion of an uploaded segment.
func TestTierUsesTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := tieredOptions(t, vfstest.NewMem())
		o.Config.LocalRetentionBytes, o.Config.LocalRetentionMS = -1, time.Hour.Milliseconds()
		l := mustOpen(t, o)
		time.Sleep(time.Hour)
		for i, want := range []int{1, 1, 2, 2} {
			l.AdvanceHighWatermark(appendTo(t, l, batchOf(t, 1, math.MaxInt64/2), 0).LastOffset + 1)
			if must(t, l.Tier.RollIfOlder(2*time.Minute, time.Now())); l.SegmentCount() != want {
				t.Fatalf("%d segments after %d minutes, want %d", l.SegmentCount(), i, want)
			}
			time.Sleep(time.Minute)
		}
		dropBelow(t, l, 3)
		wantRange(t, l, 0, 0, 4)
		time.Sleep(time.Hour)
		dropBelow(t, l, 3) // rolls the active segment
		wantRange(t, l, 0, 3, 4)
		dropBelow(t, l, openSealed(t, l, 3).Next)
		wantRange(t, l, 0, 4, 4)
	})
}

func TestLogStaysTieredWithoutItsSetting(t *testing.T) {
	mem := vfstest.NewMem()
	o := tieredOptions(t, mem)
	l := newTiered(t, o)
	dropBelow(t, l, 10)
	o.Config = testConfig()
	o.Config.RetentionBytes = 0
	l = reopen(t, l, o)
	dropBelow(t, l, 0)
	wantRange(t, l, 0, 10, 40)
	wantEpochs(t, l, tieredEpochs)
	if err := halve(begin(t, l), l.Sealed()[2:], time.Now()); !errors.Is(err, ErrCompactionObsolete) || !l.Compactor.Paused() {
		t.Errorf("compaction: error %v, paused %v; want ErrCompactionObsolete and a pause", err, l.Compactor.Paused())
	}
	// Without remote records it is an ordinary log, whose saved start offset may be old.
	must(t, l.Retention.AdvanceStartOffset(10))
	dropBelow(t, l, 0)
	wantRange(t, l, 40, 40, 40)
	wantRange(t, openOn(t, mem.Kill(), o), 40, 40, 40)
}

func TestLostEpochsAreRestored(t *testing.T) {
	for _, local := range []int64{20, 40} {
		mem := vfstest.NewMem()
		o := tieredOptions(t, mem)
		l := newTiered(t, o)
		epochs := openSealed(t, l, 30).Epochs
		dropBelow(t, l, local)
		must(t, mem.Remove(o.Dir+"/"+epochsFile))
		o.FS, o.HasStartOffset = mem.Kill(), false
		l = mustOpen(t, o)
		wantRange(t, l, 0, local, 40)
		if l.Tier.RestoreEpochs([]byte("x")) == nil || local < 40 && l.Tier.RestoreEpochs([]byte("0\n1\n9 0\n")) == nil || !l.Tier.LacksEpochs() {
			t.Fatal("damaged or foreign epochs were accepted, or none are missed")
		}
		must(t, l.Tier.RestoreEpochs(epochs))
		if l = reopen(t, l, o); l.Tier.LacksEpochs() {
			t.Error("epochs are still missed")
		}
		wantEpochs(t, l, tieredEpochs)
	}
}

func TestMissingSnapshotsAreBuilt(t *testing.T) {
	mem := vfstest.NewMem()
	o := tieredOptions(t, mem)
	l := newTiered(t, o)
	want := openSealed(t, l, 10).Snapshot
	must(t, vfs.WriteFile(mem, o.Dir+"/"+fileName(20, snapshotSuffix), []byte("damaged"), false))
	compareSnapshots(t, "a damaged one", openSealed(t, l, 10).Snapshot, want)

	appendTo(t, l, batchOf(t, 1, 1), 3)
	must(t, l.Close(t.Context()))
	must(t, l.Producers.snapshots.dropIf(func(int64) bool { return true }))
	l = reopen(t, l, o)
	must(t, l.Tier.RollIfOlder(0, time.Now()))
	if got, err := l.Producers.snapshots.list(); !slices.Equal(got, []int64{10, 20, 30, 40, 41}) {
		t.Errorf("snapshots at %v, error %v; want one for each roll", got, err)
	}
	compareSnapshots(t, "a missing one", openSealed(t, l, 10).Snapshot, want)
}

func TestLocalRetentionFreesAFullDisk(t *testing.T) {
	mem := vfstest.NewMem()
	l := newTiered(t, tieredOptions(t, mem))
	appendTo(t, l, batchOf(t, 1, 1), 3)
	l.AdvanceHighWatermark(41)
	mem.SetCapacity(0)
	dropBelow(t, l, 40)
	wantRange(t, l, 0, 40, 41)
	must(t, l.Err())
}

// After a crash during a move, an unfinished future log must not replace a log whose records are all remote.
func TestRemoteRecordsCountInASummary(t *testing.T) {
	summary := func(change func(*Log)) Summary {
		o := tieredOptions(t, vfstest.NewMem())
		change(newTiered(t, o))
		s, err := Summarize(o.FS, o.Dir)
		must(t, err)
		return s
	}
	whole, short := summary(func(l *Log) { dropBelow(t, l, 40) }), summary(func(l *Log) { must(t, l.TruncateTo(30)) })
	if !whole.Supersedes(short) || short.Supersedes(whole) {
		t.Error("the shorter log wins")
	}
}
