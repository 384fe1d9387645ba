package storage

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

var asidePartition = protocol.TopicPartition{Topic: "orders.eu", Partition: 3}

// asideCase has a log with the offsets 0 to 23, in batches of two records and segments of six. 20 are committed.
type asideCase struct {
	t      *testing.T
	disk   *vfstest.Mem
	faults *vfstest.Faults
	store  *Store
	log    *commitlog.Log
	logged bytes.Buffer // read it only while the store is idle
}

func newAsideCase(t *testing.T) *asideCase {
	c := &asideCase{t: t, disk: vfstest.NewMem()}
	c.faults = vfstest.NewFaults(c.disk)
	c.open()
	c.log = mustCreate(t, c.store, asidePartition)
	fill(t, c.log, 12)
	c.log.SetHighWatermark(20)
	c.check(c.log.Flusher.Sync(24))
	t.Cleanup(func() { c.check(c.store.Stop(context.Background())) })
	return c
}

func (c *asideCase) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *asideCase) open() {
	cfg := Config{Storage: config.Storage{Dirs: []string{"/a"}}}
	store, err := Open(cfg, c.faults, commitlog.NewFileCache(50), slog.New(slog.NewTextHandler(&c.logged, nil)))
	c.check(err)
	c.check(store.Identify(1, "c"))
	c.check(load(store))
	c.store = store
	c.log, _ = store.Log(asidePartition)
}

func (c *asideCase) restart() {
	stop(c.t, c.store)
	c.open()
}

// expect compares the offsets of the files, and checks that each has what its name says.
func (c *asideCase) expect(want string) {
	c.t.Helper()
	var ranges []string
	for _, f := range c.store.Directories.AsideFiles() {
		ranges = append(ranges, fmt.Sprintf("%02d-%02d", f.First, f.Last))
		content := get(c.t, c.disk, f.Path)
		if got := offsetsIn(c.t, content); !slices.Equal(got, offsetsFrom(f.First, f.Last+1)) || int64(len(content)) != f.Bytes {
			c.t.Errorf("%+v has %d bytes with the offsets %v", f, len(content), got)
		}
	}
	slices.Sort(ranges)
	if got := strings.Join(ranges, " "); got != want {
		c.t.Errorf("set aside: %q, want %q", got, want)
	}
	if names := asideNames(c.t, c.disk); len(names) != len(ranges) {
		c.t.Errorf("the disk has %q, and the store knows %q", names, ranges)
	}
}

func (c *asideCase) expectLogged(parts ...string) {
	c.t.Helper()
	for line := range strings.Lines(c.logged.String()) {
		if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) }) {
			return
		}
	}
	c.t.Errorf("no line has %q:\n%s", parts, &c.logged)
}

func asideNames(t *testing.T, fsys vfs.FS) (paths []string) {
	entries, err := fsys.ReadDir("/a")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), asidePrefix) {
			paths = append(paths, filepath.Join("/a", e.Name()))
		}
	}
	return paths
}

// offsetsIn returns the offsets of a file, which must have only intact batches.
func offsetsIn(t *testing.T, content string) (offsets []int64) {
	t.Helper()
	for rest := []byte(content); len(rest) > 0; {
		batch := record.Batch(rest)
		batch = batch[:batch.Size()]
		if err := batch.CheckCRC(); err != nil {
			t.Fatal(err)
		}
		offsets = append(offsets, offsetsFrom(batch.BaseOffset(), batch.LastOffset()+1)...)
		rest = rest[len(batch):]
	}
	return offsets
}

func offsetsFrom(first, end int64) (offsets []int64) {
	for offset := first; offset < end; offset++ {
		offsets = append(offsets, offset)
	}
	return offsets
}

func TestWhatIsSetAside(t *testing.T) {
	lower := func(c *asideCase) { c.log.SetHighWatermark(4) }
	trim := func(offset int64) func(*asideCase) {
		return func(c *asideCase) { c.check(c.log.Retention.AdvanceStartOffset(offset)) }
	}
	for name, test := range map[string]struct {
		before  func(*asideCase)
		to, end int64
		want    string
	}{
		"an uncommitted tail":      {to: 20, end: 20},
		"past the end":             {to: 30, end: 24},
		"one committed batch":      {to: 18, end: 18, want: "18-23"},
		"within a batch":           {to: 9, end: 8, want: "08-11 12-17 18-23"},
		"everything":               {to: 0, end: 0, want: "00-05 06-11 12-17 18-23"},
		"a lowered high watermark": {before: lower, to: 14, end: 14, want: "14-17 18-23"},
		"lowered before a restart": {before: func(c *asideCase) { lower(c); c.restart() }, to: 14, end: 14, want: "14-17 18-23"},
		"some deleted records":     {before: trim(8), to: 2, end: 2, want: "08-11 12-17 18-23"},
		"only deleted records":     {before: trim(20), to: 2, end: 2},
		"a preallocated segment": {before: func(c *asideCase) {
			cfg := smallTopic()
			cfg.Preallocate = true
			c.log.SetConfig(cfg)
			fill(c.t, c.log, 1)
		}, to: 18, end: 18, want: "18-23 24-25"},
		"a partition on another disk": {before: func(c *asideCase) {
			refused := false // the next rename stays within the partition's directory
			c.faults.Inject(func(call vfstest.Call) error {
				if !refused && call.Op == vfstest.OpRename && strings.HasSuffix(call.Name, "18.log") {
					refused = true
					return syscall.EXDEV
				}
				return nil
			})
		}, to: 14, end: 14, want: "14-17 18-23"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newAsideCase(t)
			if test.before != nil {
				test.before(c)
			}
			c.check(c.log.SetAsideAndTruncateTo(test.to, false))
			if end := c.log.EndOffset(); end != test.end {
				t.Errorf("the log ends at %d, want %d", end, test.end)
			}
			c.expect(test.want)

			// The records that take these offsets are not committed.
			fill(t, c.log, 2)
			c.check(c.log.SetAsideAndTruncateTo(test.end, false))
			c.restart()
			c.check(c.store.Delete(asidePartition))
			c.expect(test.want)
		})
	}
}

func TestSameOffsetsAreSetAsideTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAsideCase(t)
		c.check(c.log.SetAsideAndTruncateTo(18, false))
		fill(t, c.log, 3)
		c.log.SetHighWatermark(24)
		c.check(c.log.SetAsideAndTruncateTo(18, false))
		c.expect("18-23 18-23")
		c.expectLogged("level=WARN", "partition=orders.eu-3 first=18 last=23",
			"gracchus log dump /a/gracchus-aside.orders.eu-3.00000000000000000018-23.20000101T000000.000Z.log", "until=2000-01-08T00:00:00Z")
	})
}

// The power fails before each operation of a truncation. The restarted follower truncates again.
func TestPowerLossWhileSettingAside(t *testing.T) {
	for _, to := range []int64{0, 2} {
		c := newAsideCase(t)
		rng := rand.New(rand.NewPCG(1, uint64(to)))
		var disks []*vfstest.Mem
		h := c.store.table.get(asidePartition)
		crash := func() {
			checkpoint := fmt.Sprintf("0\n1\norders.eu 3 %d\n", h.checkpointOffset(highWatermarks)) // it may be written at any time
			for _, disk := range []*vfstest.Mem{c.disk.Kill(), c.disk.Crash(rng), c.disk.Crash(rng), c.disk.Crash(rng)} {
				put(t, disk, "/a/"+highWatermarkFile, checkpoint)
				disks = append(disks, disk)
			}
		}
		c.faults.Inject(func(call vfstest.Call) error {
			if call.Op.Changes() {
				crash()
			}
			return nil
		})
		c.check(c.log.SetAsideAndTruncateTo(to, false))
		c.faults.Inject(nil)
		crash()
		for i, disk := range disks {
			s := loaded(t, disk, "/a")
			log, _ := s.Log(asidePartition)
			c.check(log.SetAsideAndTruncateTo(to, false))
			c.check(s.Directories[0].aside.expire(time.Now()))
			var kept []int64
			for _, path := range asideNames(t, disk) {
				kept = append(kept, offsetsIn(t, get(t, disk, path))...)
			}
			slices.Sort(kept)
			if kept = slices.Compact(kept); !slices.Equal(kept, offsetsFrom(to, 24)) || log.EndOffset() != to {
				t.Fatalf("truncation to %d, crash %d: the log ends at %d, and %v are set aside", to, i, log.EndOffset(), kept)
			}
			if known, found := len(s.Directories.AsideFiles()), asideNames(t, disk); known != len(found) {
				t.Fatalf("truncation to %d, crash %d: the store knows %d of %q", to, i, known, found)
			}
			stop(t, s)
		}
	}
}

func TestHighWatermarkIsSavedBeforeSettingAside(t *testing.T) {
	c := newAsideCase(t)
	var seen []int64 // the stored high watermark at each change of a file with records that are set aside
	c.faults.Inject(func(call vfstest.Call) error {
		if !call.Op.Changes() || !strings.Contains(call.Name, asidePrefix) {
			return nil
		}
		saved, err := ReadSavedOffsets(c.disk, "/a")
		seen = append(seen, saved.HighWatermarks[asidePartition])
		return err
	})
	c.check(c.log.SetAsideAndTruncateTo(8, false))
	c.faults.Inject(nil)
	if got := slices.Compact(seen); !slices.Equal(got, []int64{20}) {
		t.Errorf("the checkpoint has %v, want only 20", got)
	}
}

func TestNoRoomToSetAside(t *testing.T) {
	for name, fill := range map[string]func(*asideCase){
		"little room": func(c *asideCase) { c.disk.SetCapacity(c.disk.Used() + 64<<10) },
		"a quota":     func(c *asideCase) { c.faults.Inject(vfstest.FailOp(vfstest.OpWrite, asidePrefix, syscall.EDQUOT)) },
	} {
		t.Run(name, func(t *testing.T) {
			c := newAsideCase(t)
			fill(c)
			c.check(c.log.SetAsideAndTruncateTo(8, false))
			if end := c.log.EndOffset(); end != 8 {
				t.Errorf("the log ends at %d, want 8", end)
			}
			c.expect("12-17 18-23")
			c.expectLogged("level=ERROR", "no room to set aside", "partition=orders.eu-3 first=8 last=11")
		})
	}
}

func TestFailedCopyTruncatesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAsideCase(t)
		c.faults.Inject(vfstest.FailOp(vfstest.OpOpen, asidePrefix, syscall.EMFILE))
		if err := c.log.SetAsideAndTruncateTo(8, false); err == nil || c.log.EndOffset() != 24 {
			t.Fatalf("the log ends at %d, error %v; want 24 and an error", c.log.EndOffset(), err)
		}
		c.faults.Inject(nil)
		c.check(c.log.SetAsideAndTruncateTo(8, false))
		c.expect("08-11 12-17 18-23")
	})
}

func TestAsideFilesAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAsideCase(t)
		pass := func(d time.Duration) {
			time.Sleep(d)
			synctest.Wait()
		}
		for _, to := range []int64{18, 12, 6, 0} {
			c.check(c.log.SetAsideAndTruncateTo(to, false))
			pass(time.Hour)
		}
		c.restart()
		pass(asideRetention - 4*time.Hour - time.Minute)
		c.check(c.store.Start(t.Context()))
		pass(30 * time.Second)
		c.expect("00-05 06-11 12-17 18-23")
		pass(time.Minute)
		c.expect("00-05 06-11 12-17")
		c.expectLogged("level=WARN", "their time is over", "first=18 last=23")

		c.disk.SetCapacity(c.disk.Used() + minHeadroom - 1)
		c.store.Directories[0].space.markFull(vfs.ErrNoSpace)
		pass(2 * fullCheckInterval)
		c.expect("00-05 06-11")
		c.expectLogged("level=WARN", "set aside: the log directory is full", "first=12 last=17")
		fill(t, c.log, 1)

		c.check(c.disk.Remove(c.store.Directories.AsideFiles()[1].Path)) // by the operator
		pass(purgeInterval)
		c.expect("06-11")
	})
}

func TestAsideNames(t *testing.T) {
	at := time.Date(2027, 1, 2, 3, 4, 5, 6e6, time.UTC)
	batches := commitlog.Removed{Partition: protocol.TopicPartition{Topic: strings.Repeat("a.-", 83), Partition: 1<<31 - 1}, First: 1 << 62, Last: 1<<63 - 1}
	name := asideName(batches, at)
	f, ok := ParseAsidePath(name)
	if !ok || len(name+unfinishedSuffix) != maxDirName || f.First != batches.First || f.Last != batches.Last || !f.Time.Equal(at) ||
		f.Partition.Partition != batches.Partition.Partition || !strings.HasPrefix(batches.Partition.Topic, f.Partition.Topic) {
		t.Errorf("%s is parsed as %+v, %v", name, f, ok)
	}
	for _, other := range []string{
		"gracchus-aside.log", "gracchus-aside..20270102T030405.006Z.log", "gracchus-aside.a-0.1-2.20270102T030405.006Z.log.gz",
		"gracchus-aside.a.1-2.20270102T030405.006Z.log", "gracchus-aside.a-0.1.20270102T030405.006Z.log", "a-0.1-2.20270102T030405.006Z.log",
	} {
		if f, ok := ParseAsidePath(other); ok {
			t.Errorf("%s is parsed as %+v", other, f)
		}
	}
}
