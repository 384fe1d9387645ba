package journal

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

const (
	dir  = "/a"
	path = dir + "/" + FileName
)

// lab is a journal of 64 KiB on a disk in memory. Use it in a bubble.
type lab struct {
	*Journal
	t       *testing.T
	mem     *vfstest.Mem
	faults  *vfstest.Faults
	isFull  atomic.Bool
	failure atomic.Pointer[error]
}

func inLab(t *testing.T, test func(*testing.T, *lab)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := &lab{t: t, mem: vfstest.NewMem()}
		l.faults = vfstest.NewFaults(l.mem)
		must(t, l.mem.MkdirAll(dir, 0o755))
		must(t, l.mem.SyncDir("/"))
		l.Journal = New(Config{
			FS: l.faults, Dir: dir, MaxBytes: minCapacity,
			HasRoom:  func() bool { return !l.isFull.Load() },
			Announce: announce,
			Fail:     func(err error) { l.failure.Store(&err) },
		})
		must(t, l.Begin())
		defer l.Stop()
		test(t, l)
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fakeLog has one offset for each append.
type fakeLog struct {
	id        LogID
	end       atomic.Int64
	journaled atomic.Int64
	synced    atomic.Int64
	announced atomic.Int64  // what was durable at the last Announce
	gate      chan struct{} // if it is set, Sync waits until it is closed
}

func (f *fakeLog) Journaled(s Span) { f.journaled.Store(s.To) }

func announce(logs []Log) {
	for _, log := range logs {
		if f, ok := log.(*fakeLog); ok {
			f.announced.Store(max(f.journaled.Load(), f.synced.Load()))
		}
	}
}

func (f *fakeLog) Sync() error {
	end := f.end.Load()
	if f.gate != nil {
		<-f.gate
	}
	f.synced.Store(end)
	return nil
}

func (l *lab) add(log *fakeLog, batches []byte) {
	to := log.end.Add(1)
	l.Add(log, Span{Log: log.id, From: to - 1, To: to}, batches, nil)
}

// commit appends a record in a group of its own.
func (l *lab) commit(log *fakeLog) {
	l.add(log, valueAt(log.end.Load()))
	synctest.Wait()
}

func valueAt(offset int64) []byte { return fmt.Appendf(nil, "record %d", offset) }

// offsetsIn returns the offsets of the entries on a disk, and checks their bytes.
func offsetsIn(t *testing.T, fsys vfs.FS, log *fakeLog) (offsets []int64, damage error) {
	t.Helper()
	contents := Read(fsys, dir)
	defer contents.Close()
	for _, e := range contents.Of(log.id) {
		batches, err := contents.Batches(e, nil)
		must(t, err)
		if !bytes.HasPrefix(batches, valueAt(e.From)) {
			t.Errorf("the entry of offset %d has %q", e.From, batches)
		}
		offsets = append(offsets, e.From)
	}
	return offsets, contents.Damage
}

func isSync(c vfstest.Call) bool { return c.Op == vfstest.OpSync }

func TestAppendsDuringASyncShareTheNextOne(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		var syncs int
		l.faults.Delay(func(c vfstest.Call) time.Duration {
			if !isSync(c) {
				return 0
			}
			syncs++
			return time.Millisecond
		})
		logs := make([]fakeLog, 100)
		for i := range logs {
			logs[i].id = LogID(i + 1)
			l.commit(&logs[i])
		}
		if announced := logs[0].announced.Load(); announced != 0 {
			t.Errorf("%d records are announced before the sync has ended", announced)
		}
		must(t, l.Wait(func() bool { return logs[99].journaled.Load() == 1 }))
		if syncs != 2 {
			t.Errorf("100 logs took %d syncs, want 2", syncs)
		}
	})
}

// The power fails before each operation, while the ring wraps around several times.
func TestPowerFailureKeepsWhatWasAnnounced(t *testing.T) {
	for seed := range uint64(4) {
		inLab(t, func(t *testing.T, l *lab) {
			rng := rand.New(rand.NewPCG(seed, 0))
			log := &fakeLog{id: 1}
			type failure struct {
				disk              *vfstest.Mem
				synced, announced int64
			}
			var failures []failure
			crashes := rand.New(rand.NewPCG(seed, 1))
			l.faults.Inject(func(vfstest.Call) error {
				announced := log.announced.Load()
				failures = append(failures, failure{l.mem.Crash(crashes), log.synced.Load(), announced})
				return nil
			})
			for range 60 {
				l.add(log, append(valueAt(log.end.Load()), make([]byte, rng.IntN(3*blockSize))...))
				synctest.Wait()
			}
			for i, f := range failures {
				offsets, damage := offsetsIn(t, f.disk, log)
				if damage != nil {
					t.Fatalf("seed %d, failure %d looks like damage: %v", seed, i, damage)
				}
				for offset := f.synced; offset < f.announced; offset++ {
					if !slices.Contains(offsets, offset) {
						t.Fatalf("seed %d, failure %d has lost offset %d, and left %v", seed, i, offset, offsets)
					}
				}
			}
		})
	}
}

func TestDamage(t *testing.T) {
	flip := func(positions ...int64) func(vfs.File) error {
		return func(f vfs.File) (err error) {
			for _, position := range positions {
				_, writeErr := f.WriteAt([]byte("??"), position)
				err = errors.Join(err, writeErr)
			}
			return err
		}
	}
	groupAt := func(number int64) int64 { return ringStart + number*blockSize }
	for name, c := range map[string]struct {
		change    func(vfs.File) error
		want      []int64
		isDamaged bool
	}{
		"the first copy of the header":  {change: flip(20), want: []int64{0, 1, 2}},
		"the second copy of the header": {change: flip(blockSize + 20), want: []int64{0, 1, 2}},
		"both copies":                   {change: flip(20, blockSize+20), isDamaged: true},
		"an empty file":                 {change: func(f vfs.File) error { return f.Truncate(0) }, isDamaged: true},
		"the first group":               {change: flip(groupAt(0) + 64), want: []int64{1, 2}, isDamaged: true},
		"the size of a middle group":    {change: flip(groupAt(1) + 28), want: []int64{0, 2}, isDamaged: true},
		"the last group looks torn":     {change: flip(groupAt(2) + 64), want: []int64{0, 1}},
		"the padding":                   {change: flip(groupAt(1) + 4000), want: []int64{0, 1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(t *testing.T, l *lab) {
				log := &fakeLog{id: 1}
				for range 3 {
					l.commit(log)
				}
				file, err := l.mem.OpenFile(path, os.O_RDWR, 0)
				must(t, err)
				must(t, c.change(file))
				offsets, damage := offsetsIn(t, l.mem, log)
				if !slices.Equal(offsets, c.want) {
					t.Errorf("the journal has the offsets %v, want %v", offsets, c.want)
				}
				if isDamaged := damage != nil; isDamaged != c.isDamaged {
					t.Errorf("the damage is %v, want some: %v", damage, c.isDamaged)
				}
			})
		})
	}
}

func TestUnreadableFileIsDamage(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		log := &fakeLog{id: 1}
		l.commit(log)
		l.faults.Inject(vfstest.FailOp(vfstest.OpRead, path, vfstest.ErrInjected))
		if _, damage := offsetsIn(t, l.faults, log); damage == nil {
			t.Error("the journal counts as intact")
		}
	})
}

func TestRecordCannotPassForAGroup(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		victim := &fakeLog{id: 2}
		forged := appendEntry(make([]byte, groupHeaderSize), Span{Log: victim.id, To: 1}, valueAt(0))
		forged = groupHeader{size: len(forged)}.seal(forged)
		l.add(&fakeLog{id: 1}, append(make([]byte, blockSize-groupHeaderSize-entryHeaderSize), forged...))
		synctest.Wait()
		file, err := l.mem.OpenFile(path, os.O_RDWR, 0)
		must(t, err)
		_, err = file.WriteAt(make([]byte, blockSize), ringStart) // as if a later group had overwritten the first block
		must(t, err)
		if offsets, _ := offsetsIn(t, l.mem, victim); len(offsets) > 0 {
			t.Errorf("the journal has the forged offsets %v", offsets)
		}
	})
}

func TestAppendGoesAroundTheJournal(t *testing.T) {
	for name, c := range map[string]struct {
		prepare   func(*lab) (undo func())
		bytes     int
		overflows int64
	}{
		"it is large": {bytes: maxEntryBytes + 1},
		"the disk is full": {bytes: 10, overflows: 1, prepare: func(l *lab) func() {
			l.isFull.Store(true)
			return func() { l.isFull.Store(false) }
		}},
		"the disk fills up": {bytes: 10, overflows: 1, prepare: func(l *lab) func() {
			l.mem.SetCapacity(l.mem.Used())
			return func() { l.mem.SetCapacity(1 << 30) }
		}},
		"a slow trim lets the ring fill up": {bytes: 10, overflows: 2, prepare: func(l *lab) func() {
			slow := &fakeLog{id: 2, gate: make(chan struct{})}
			for range minCapacity / blockSize {
				l.commit(slow)
			}
			return func() { close(slow.gate) }
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(t *testing.T, l *lab) {
				undo := func() {}
				if c.prepare != nil {
					undo = c.prepare(l)
				}
				log := &fakeLog{id: 1}
				l.add(log, make([]byte, c.bytes))
				synctest.Wait()
				if synced := log.synced.Load(); synced != 1 {
					t.Errorf("the log is synced up to %d, want 1", synced)
				}
				if announced := log.announced.Load(); announced != 1 {
					t.Errorf("%d records are announced, want 1", announced)
				}
				if overflows := l.Overflows.Value(); overflows != c.overflows {
					t.Errorf("%d overflows, want %d", overflows, c.overflows)
				}
				undo()
				synctest.Wait()
				l.commit(log)
				if offsets, _ := offsetsIn(t, l.mem, log); !slices.Equal(offsets, []int64{1}) {
					t.Errorf("afterwards the journal has the offsets %v, want only 1", offsets)
				}
			})
		})
	}
}

func TestAppendDuringTheSyncOfItsLogGetsAnotherOne(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		log := &fakeLog{id: 1, gate: make(chan struct{})}
		for range 2 {
			l.add(log, make([]byte, maxEntryBytes+1))
			synctest.Wait()
		}
		close(log.gate)
		synctest.Wait()
		if announced := log.announced.Load(); announced != 2 {
			t.Errorf("%d records are announced, want 2", announced)
		}
	})
}

func TestFailedSyncEndsTheJournal(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		log := &fakeLog{id: 1}
		l.faults.Inject(vfstest.FailOp(vfstest.OpSync, path, vfstest.ErrInjected))
		l.commit(log)
		l.faults.Inject(nil)
		l.commit(log)
		if err := l.Wait(func() bool { return log.announced.Load() > 0 }); !errors.Is(err, vfstest.ErrInjected) {
			t.Errorf("the wait ends with %v, want the error of the sync", err)
		}
		if l.failure.Load() == nil {
			t.Error("the log directory has not heard of the failure")
		}
	})
}

func TestIdleJournalIsTrimmedOnceAndThenWritesNothing(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		log := &fakeLog{id: 1}
		check := func() {
			time.Sleep(10 * time.Second)
			l.TrimIfDue(time.Now())
			synctest.Wait()
		}
		l.commit(log)
		check()
		if synced := log.synced.Load(); synced != 0 {
			t.Errorf("a log that is in use is synced up to %d", synced)
		}
		check()
		if offsets, _ := offsetsIn(t, l.mem, log); len(offsets) > 0 {
			t.Errorf("an idle journal still has the offsets %v", offsets)
		}
		l.faults.Inject(func(c vfstest.Call) error {
			t.Errorf("an idle journal calls %s", c.Op)
			return nil
		})
		for range 100 {
			check()
		}
	})
}
