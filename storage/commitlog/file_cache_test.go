package commitlog

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// holdFiles acquires files, as responses in transit do. The result releases them.
func holdFiles(t *testing.T, files []*cachedFile) (release func()) {
	t.Helper()
	for _, f := range files {
		_, err := f.acquire()
		must(t, err)
	}
	return func() {
		for _, f := range files {
			f.release()
		}
	}
}

// borrowAll returns how many descriptors connections get.
func borrowAll(c *FileCache) (n int) {
	for c.Borrow() {
		n++
	}
	return n
}

func TestIdleFilesGiveWayToConnections(t *testing.T) {
	mem, c, files := cacheFiles(t, 10, 30)
	c.budget = FileBudget{MaxFiles: 10, Shared: 16, MinFiles: 2}
	useAll := func() {
		for _, f := range files {
			holdFiles(t, []*cachedFile{f})()
		}
	}
	useAll()
	release := holdFiles(t, files[:5])
	if n := borrowAll(c); n != 11 || mem.OpenFiles() != 5 {
		t.Fatalf("beside 5 files in use, connections get %d descriptors and %d files are open; want 11 and 5", n, mem.OpenFiles())
	}
	release()
	n := borrowAll(c)
	if useAll(); n != 3 || mem.OpenFiles() != 2 {
		t.Fatalf("after the release, connections get %d more descriptors and %d files are open; want 3 and 2", n, mem.OpenFiles())
	}
	for range 14 {
		c.Return()
	}
	if useAll(); mem.OpenFiles() != 10 {
		t.Errorf("%d files are open after the connections have ended, want 10", mem.OpenFiles())
	}
}

// While too many files are in use, readers are asked to release theirs, and then appends wait.
func TestFilesInUseLeaveTheReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, c, files := cacheFiles(t, 10, 30)
		c.budget = FileBudget{MaxFiles: 10, Shared: 10, MaxExcess: 4}
		o := testOptions(mem)
		o.Files = c
		l := mustOpen(t, o)
		appendTo(t, l, batchOf(t, 1, 1), 0)
		r, err := l.Reader.Read(0, 1000, 1, true)
		must(t, err)
		defer r.Release()

		defer holdFiles(t, files[:9])()
		if r.FilesScarce() {
			t.Error("files are scarce with 10 of 10 in use")
		}
		release := holdFiles(t, files[9:13])
		if !r.FilesScarce() {
			t.Error("files are not scarce with 14 of 10 in use")
		}
		appendTo(t, l, batchOf(t, 1, 1), 0)

		releaseLast := holdFiles(t, files[13:14])
		if _, err := l.AppendAsLeader(batchOf(t, 1, 1), 0, record.Client); !errors.Is(err, kerr.KafkaStorageError) || l.Err() != nil || l.EndOffset() != 2 {
			t.Fatalf("append with 15 files in use: error %v, failure %v, end %d; want a storage error that changes nothing", err, l.Err(), l.EndOffset())
		}
		time.AfterFunc(time.Second, releaseLast)
		appendTo(t, l, batchOf(t, 1, 1), 0)
		release()
		if time.Sleep(descriptorPoll); r.FilesScarce() {
			t.Error("files are still scarce after their release")
		}
	})
}

// Something else in the process takes descriptors. Rolls, syncs and truncations need some.
func TestLogOutlastsLackOfDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		faults := vfstest.NewFaults(mem)
		var limit atomic.Int64
		limit.Store(6)
		faults.Inject(func(c vfstest.Call) error {
			if (c.Op == vfstest.OpOpen || c.Op == vfstest.OpSyncDir || c.Op == vfstest.OpReadDir) && int64(mem.OpenFiles()) >= limit.Load() {
				return syscall.EMFILE
			}
			return nil
		})
		o := testOptions(nil)
		o.FS, o.Config.SegmentBytes = o.Files.Retrying(faults), 200
		l := mustOpen(t, o)
		begin := time.Now()
		for range 20 {
			appendTo(t, l, batchOf(t, 1, 1), 0)
		}
		must(t, l.Flusher.Checkpoint())
		must(t, l.TruncateTo(10))
		if waited := time.Since(begin); waited != 0 {
			t.Errorf("the log has waited for %v, although it had idle files", waited)
		}

		limit.Store(0)
		time.AfterFunc(3*time.Second, func() { limit.Store(6) })
		for range 4 {
			appendTo(t, l, batchOf(t, 1, 1), 0)
		}
		if got := len(readAll(t, l, 0, l.EndOffset())); got != 14 {
			t.Errorf("the log has %d records, want 14", got)
		}

		limit.Store(0)
		if _, err := o.FS.ReadDir(o.Dir); !errors.Is(err, syscall.EMFILE) {
			t.Errorf("without any descriptor the error is %v, want EMFILE", err)
		}
	})
}

func TestOnlyReopenedFilesCountAsShortages(t *testing.T) {
	_, c, files := cacheFiles(t, 10, 30)
	for _, want := range []int64{0, 30} {
		for _, f := range files {
			holdFiles(t, []*cachedFile{f})()
		}
		if got := c.Budgets()[0]; got.Full > want || got.Full < want-10 || got.Used != 10 {
			t.Errorf("the usage is %+v, want up to %d shortages, and 10 open files", got, want)
		}
	}
}
