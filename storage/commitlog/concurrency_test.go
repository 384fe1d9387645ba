package commitlog

import (
	"errors"
	"hash/crc32"
	"io/fs"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func crc32IEEE(b []byte) uint32 { return crc32.ChecksumIEEE(b) }

// With concurrent reads, appends, fsyncs and retention, every read returns valid batches at the
// requested offsets.
func TestReadersAndWriters(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	o.Config.SegmentBytes = 2000
	o.Config.RetentionBytes = 6000
	o.Files = NewFileCache(3)
	l := mustOpen(t, o)
	const total = 3000
	var wg, readers sync.WaitGroup
	done := make(chan struct{})
	wg.Go(func() {
		for i := range total {
			if _, err := l.AppendAsLeader(batchOf(t, 1+i%3, int64(i)), 0, record.Client); err != nil {
				t.Error(err)
				return
			}
			l.AdvanceHighWatermark(l.EndOffset())
		}
	})
	background := func(f func() error) {
		readers.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				if err := f(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	background(func() error { return l.Flusher.Sync(l.EndOffset()) })
	background(func() error { _, err := l.Retention.DeleteExpired(time.Now()); return err })
	var read atomic.Int64
	for g := range int64(4) {
		background(func() error {
			start, upTo := l.StartOffset(), l.HighWatermark()
			from := max(start, upTo-g*40)
			r, err := l.Reader.Read(from, 500, upTo, true)
			if errors.Is(err, kerr.OffsetOutOfRange) {
				return nil // retention was faster
			}
			if err != nil {
				return err
			}
			defer r.Release()
			raw, err := r.AppendTo(nil)
			if err != nil {
				return err
			}
			for first := true; len(raw) > 0; first = false {
				b, rest, err := record.Next(raw)
				if errors.Is(err, record.ErrTruncated) && !first {
					return nil
				}
				if err != nil {
					return err
				}
				if err := b.CheckCRC(); err != nil {
					return err
				}
				if first && (b.LastOffset() < from || b.BaseOffset() > from) || b.LastOffset() >= upTo {
					t.Errorf("a read at %d below %d returned the offsets %d to %d", from, upTo, b.BaseOffset(), b.LastOffset())
				}
				read.Add(1)
				raw = rest
			}
			return nil
		})
	}
	wg.Wait()
	for read.Load() == 0 && !t.Failed() { // on a busy machine, the writer can finish before a reader has run
		runtime.Gosched()
	}
	close(done)
	readers.Wait()
	if read.Load() == 0 || l.EndOffset() != 2*total {
		t.Errorf("%d batches were read and the log ends at %d, want some and %d", read.Load(), l.EndOffset(), 2*total)
	}
	must(t, l.Close(t.Context()))
}

// Retention removes a segment while a read of it begins. The read must not return the next segment's
// batches: a consumer would skip records without noticing.
func TestReadOfRemovedSegment(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	o.Config.SegmentBytes = 250
	l := mustOpen(t, o)
	for range 6 {
		appendTo(t, l, batchOf(t, 1, 1), 0)
	}
	if len(l.segments.list()) < 2 || l.segments.list()[1].base == 0 {
		t.Fatal("the log has one segment only")
	}
	l.segments.publish(l.segments.list()[1:]) // the read has seen the old start offset
	for name, read := range map[string]func(int64, int32, int64, bool) (Range, error){"Read": l.Reader.Read, "ReadRecords": l.Reader.ReadRecords} {
		if r, err := read(0, 1000, l.EndOffset(), true); !errors.Is(err, kerr.OffsetOutOfRange) {
			t.Errorf("%s at 0 returned batches from offset %d on and the error %v, want an offset out of range", name, r.BaseOffset, err)
		}
	}
	must(t, l.Close(t.Context()))
}

// Writers that wait for durability share fsyncs: during an fsync all others append, and the
// next one covers all of them.
func TestGroupCommit(t *testing.T) {
	gate := make(chan struct{})
	started := make(chan struct{}, 1)
	var syncs atomic.Int64
	o := testOptions(&gatedFS{FS: vfstest.NewMem(), sync: func() {
		if syncs.Add(1) == 1 {
			started <- struct{}{}
			<-gate
		}
	}})
	o.Config.SegmentBytes = 1 << 20
	l := mustOpen(t, o)
	var appended, done sync.WaitGroup
	write := func() {
		info := appendTo(t, l, batchOf(t, 1, 1), 0)
		appended.Done()
		must(t, l.Flusher.Sync(info.LastOffset+1))
		if l.Flusher.SyncedOffset() <= info.LastOffset {
			t.Errorf("Sync returned for offset %d, but the log is synced to %d", info.LastOffset, l.Flusher.SyncedOffset())
		}
	}
	appended.Add(1)
	done.Go(write)
	<-started
	appended.Add(50)
	for range 50 {
		done.Go(write)
	}
	appended.Wait()
	close(gate)
	done.Wait()
	if n := syncs.Load(); n != 2 {
		t.Errorf("51 writers took %d fsyncs, want 2", n)
	}
}

// gatedFS calls sync before each fsync of a segment.
type gatedFS struct {
	vfs.FS
	sync func()
}

func (g *gatedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := g.FS.OpenFile(name, flag, perm)
	if err == nil && strings.HasSuffix(name, logSuffix) {
		f = &gatedFile{f, g.sync}
	}
	return f, err
}

type gatedFile struct {
	vfs.File
	sync func()
}

func (f *gatedFile) Sync() error {
	f.sync()
	return f.File.Sync()
}

// Abandon waits for a running fsync, so that the directory can be renamed afterwards.
func TestAbandonWaits(t *testing.T) {
	started, gate := make(chan struct{}), make(chan struct{})
	var ended atomic.Bool
	mem := vfstest.NewMem()
	o := testOptions(&gatedFS{FS: mem, sync: func() {
		close(started)
		<-gate
		ended.Store(true)
	}})
	l := mustOpen(t, o)
	appendTo(t, l, batchOf(t, 1, 1), 0)
	result := make(chan error)
	go func() { result <- l.Flusher.Sync(1) }()
	<-started
	go func() {
		for range 1000 {
			runtime.Gosched() // let Abandon run into it
		}
		close(gate)
	}()
	l.Abandon()
	if !ended.Load() {
		t.Error("Abandon did not wait for the fsync")
	}
	must(t, mem.Rename(o.Dir, o.Dir+"-delete"))
	must(t, <-result)
	if _, err := l.Retention.PurgeDeleted(time.Now(), false); err != nil {
		t.Error(err)
	}
}

// A segment that is sealed during an fsync is not durable afterwards, because its indexes did
// not exist yet. The recovery point must not pass it.
func TestRollDuringSync(t *testing.T) {
	started, gate := make(chan struct{}), make(chan struct{})
	var once sync.Once
	o := testOptions(&gatedFS{FS: vfstest.NewMem(), sync: func() {
		once.Do(func() {
			close(started)
			<-gate
		})
	}})
	o.Config.SegmentBytes = 250
	l := mustOpen(t, o)
	appendTo(t, l, batchOf(t, 1, 1), 0)
	appendTo(t, l, batchOf(t, 1, 1), 0)
	result := make(chan error)
	go func() { result <- l.Flusher.Sync(2) }()
	<-started
	appendTo(t, l, batchOf(t, 1, 1), 0)
	if len(l.segments.list()) != 2 || l.segments.list()[1].base != 2 {
		t.Fatal("the log did not begin a new segment at offset 2")
	}
	close(gate)
	must(t, <-result)
	if l.Flusher.SyncedOffset() != 2 || l.Flusher.RecoveryPoint() != 0 || !l.Flusher.SealedUnsynced() {
		t.Errorf("synced %d, recovery point %d, %t; want 2, 0, true", l.Flusher.SyncedOffset(), l.Flusher.RecoveryPoint(), l.Flusher.SealedUnsynced())
	}
	must(t, l.Flusher.Sync(l.EndOffset()))
	if l.Flusher.RecoveryPoint() < 2 || l.Flusher.SealedUnsynced() {
		t.Errorf("recovery point %d, %t; want at least 2, false", l.Flusher.RecoveryPoint(), l.Flusher.SealedUnsynced())
	}
}

// Checks take no lock. They must not take an append, a truncation or retention for damage.
func TestChecksRaiseNoFalseAlarm(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	o.Config.SegmentBytes = 2000
	o.Config.RetentionBytes = 6000
	o.OnDamage = func(d replicastatus.Damage) { t.Errorf("false alarm: %+v", d) }
	l := mustOpen(t, o)
	var done atomic.Bool
	var checkers sync.WaitGroup
	for _, check := range []func(from int64){
		func(from int64) { _, _ = l.Checker().Scrub(from, 1000) },
		func(int64) { _, _ = l.Checker().Scrub(0, 10_000) },
		func(from int64) { _ = l.Checker().VerifyEpochs(from) },
		func(from int64) { _, _, _, _ = l.Reader.OffsetForTimestamp(1000+10*from, l.EndOffset()) },
		func(from int64) {
			r, _ := l.Reader.readVerified(l.segments.list(), readLimits{from: from, upTo: l.EndOffset(), maxBytes: 1000})
			r.Release()
			_, _ = l.Reader.AbortedTransactions(from, l.EndOffset())
		},
	} {
		checkers.Go(func() {
			for !done.Load() { // errors are normal here, because the offsets come and go
				check(max(l.EndOffset()-10, l.StartOffset()))
				runtime.Gosched()
			}
		})
	}
	defer checkers.Wait()
	defer done.Store(true)
	rnd := rand.New(rand.NewPCG(1, 1))
	for epoch := range int32(400) {
		h := &script{t: t, epoch: epoch, next: l.EndOffset()}
		for range 3 {
			h.plain(1 + rnd.IntN(3))
			h.write(int64(epoch))
			h.end(int64(epoch), rnd.IntN(2) == 0)
		}
		for _, b := range h.batches {
			_, err := l.AppendAsFollower(b, epoch)
			must(t, err)
			runtime.Gosched()
		}
		must(t, l.TruncateTo(h.batches[3*rnd.IntN(3)].BaseOffset()))
		l.AdvanceHighWatermark(l.EndOffset())
		_, err := l.Retention.DeleteExpired(time.UnixMilli(0))
		must(t, err)
	}
}
