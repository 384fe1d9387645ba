package storage

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// reserving returns kafkaIntervals with a reserve of 2 MiB.
func reserving(dirs ...string) Config {
	cfg := kafkaIntervals(dirs...)
	cfg.ReserveBytes = 2 << 20
	return cfg
}

// logLines collects log messages.
type logLines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *logLines) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

func (j *logLines) count(part string) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Count(j.text.String(), part)
}

// startedWith is started with a logger.
func startedWith(t *testing.T, cfg Config, fsys vfs.FS, j *logLines) *Store {
	t.Helper()
	s, err := Open(cfg, fsys, commitlog.NewFileCache(50), slog.New(slog.NewTextHandler(j, nil)))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.Identify(1, "c"), load(s), s.Start(t.Context())); err != nil {
		t.Fatal(err)
	}
	return s
}

// fillUp appends until the disk is full.
func fillUp(t *testing.T, log *commitlog.Log) {
	t.Helper()
	for range 100_000 {
		err := appendOne(log)
		if err == nil {
			continue
		}
		if !vfs.IsNoSpace(err) || !errors.Is(err, kerr.KafkaStorageError) {
			t.Fatalf("append to a full disk: error %v, want KafkaStorageError because there is no room", err)
		}
		return
	}
	t.Fatal("all appends succeeded, want a full disk")
}

func reserveSize(t *testing.T, mem *vfstest.Mem, dir string) int64 {
	t.Helper()
	info, err := mem.Stat(dir + "/" + reserveFile)
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

// A full directory refuses only records, and logs it once. It accepts them again after space
// was freed, and logs that once.
func TestFullDirectoryRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, j := vfstest.NewMem(), &logLines{}
		s := startedWith(t, reserving("/a"), mem, j)
		defer stop(t, s)
		log, doomed := mustCreate(t, s, tp("t", 0)), mustCreate(t, s, tp("doomed", 0))
		fill(t, doomed, 100)
		before := mem.Used()
		mem.SetCapacity(before + 1<<20)
		fillUp(t, log)
		end := log.EndOffset()
		for range 5 {
			if err := appendOne(doomed); !vfs.IsNoSpace(err) {
				t.Fatalf("append to another log of a full directory: error %v, want no room", err)
			}
		}
		// Reads, checkpoints, deletion of records, and their retention.
		if batches, err := readAll(log); err != nil || int64(len(batches)) != end/2 {
			t.Errorf("%d batches can be read, error %v; want %d", len(batches), err, end/2)
		}
		log.AdvanceHighWatermark(end)
		time.Sleep(6 * time.Second)
		if got := checkpoint(t, mem, "/a", highWatermarks)[tp("t", 0)]; got != end {
			t.Errorf("the checkpoint on the full disk has the high watermark %d, want %d", got, end)
		}
		if err := log.Flusher.Sync(end); err != nil {
			t.Errorf("sync: %v", err)
		}
		if err := log.Retention.AdvanceStartOffset(10); err != nil {
			t.Errorf("delete records: %v", err)
		}
		if log, err := s.Create(tp("new", 0), protocol.TopicID{1}, smallTopic(), true); err != nil {
			t.Errorf("create: %v", err)
		} else if err := appendOne(log); !vfs.IsNoSpace(err) {
			t.Errorf("append to a new log: error %v, want no room", err)
		}
		if _, there := s.Log(tp("t", 0)); !there {
			t.Error("the full directory is offline")
		}
		if n := j.count("is full"); n != 1 {
			t.Errorf("%d log lines say that the directory is full, want 1", n)
		}
		// It needs space for the reserve and as much again.
		mem.SetCapacity(mem.Used() + 1<<20)
		time.Sleep(5 * time.Second)
		if err := appendOne(log); !vfs.IsNoSpace(err) {
			t.Errorf("append with too little room: error %v, want no room", err)
		}
		mem.SetCapacity(mem.Used() + 5<<20)
		time.Sleep(2 * fullCheckInterval)
		fill(t, log, 1)
		if n := j.count("has room again"); n != 1 {
			t.Errorf("%d log lines say that there is room again, want 1:\n%s", n, j.text.String())
		}
		if size := reserveSize(t, mem, "/a"); size != 2<<20 {
			t.Errorf("the reserve has %d bytes, want %d", size, 2<<20)
		}
		if log.EndOffset() != end+2 {
			t.Errorf("the log ends at %d, want %d", log.EndOffset(), end+2)
		}
	})
}

// On a full disk, deleted partitions are removed without delay.
func TestDeletionMakesRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, free := range map[string]func(t *testing.T, s *Store, doomed *commitlog.Log){
			"topic": func(t *testing.T, s *Store, _ *commitlog.Log) {
				if err := s.Delete(tp("doomed", 0)); err != nil {
					t.Errorf("delete: %v", err)
				}
			},
			"records": func(t *testing.T, s *Store, doomed *commitlog.Log) {
				if err := doomed.Retention.AdvanceStartOffset(doomed.EndOffset()); err != nil {
					t.Errorf("delete records: %v", err)
				}
				s.cleaner.RetainSoon() // at the latest log.retention.check.interval.ms later
			},
		} {
			mem := vfstest.NewMem()
			s := started(t, reserving("/a"), mem)
			log, doomed := mustCreate(t, s, tp("t", 0)), mustCreate(t, s, tp("doomed", 0))
			mem.SetCapacity(mem.Used() + 12<<20)
			for doomed.Size() < 100_000 { // each segment takes 12 KiB of blocks
				fill(t, doomed, 1)
			}
			doomed.AdvanceHighWatermark(doomed.EndOffset())
			fillUp(t, log)
			synctest.Wait() // the full disk has started a retention pass, and no second one begins while it runs
			free(t, s, doomed)
			time.Sleep(2*fullCheckInterval + time.Millisecond)
			if err := appendOne(log); err != nil {
				t.Errorf("%s: append after the deletion: %v", name, err)
			}
			stop(t, s)
		}
	})
}

// Retention starts at once when the disk is full.
func TestFullDiskStartsRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		s := started(t, reserving("/a"), mem)
		defer stop(t, s)
		time.Sleep(31 * time.Second) // the first pass has been
		log, doomed := mustCreate(t, s, tp("t", 0)), mustCreate(t, s, tp("doomed", 0))
		mem.SetCapacity(mem.Used() + 12<<20)
		for doomed.Size() < 100_000 {
			fill(t, doomed, 1)
		}
		doomed.AdvanceHighWatermark(doomed.EndOffset())
		cfg := smallTopic()
		cfg.RetentionBytes = 0
		doomed.SetConfig(cfg)
		fillUp(t, log)
		time.Sleep(2*fullCheckInterval + time.Millisecond)
		if err := appendOne(log); err != nil {
			t.Errorf("append after retention: %v", err)
		}
	})
}

// A broker can stop cleanly and start on a full disk.
func TestStopAndStartOnFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, j := vfstest.NewMem(), &logLines{}
		s := started(t, reserving("/a"), mem)
		log := mustCreate(t, s, tp("t", 0))
		for i := range int32(20) {
			fill(t, mustCreate(t, s, tp("other", i)), 5)
		}
		mem.SetCapacity(mem.Used() + 100<<10)
		fillUp(t, log)
		end := log.EndOffset()
		stop(t, s)
		if !exists(t, mem, "/a/"+cleanShutdownFile) {
			t.Error("after a stop on a full disk there is no clean-shutdown marker")
		}
		s = startedWith(t, reserving("/a"), mem, j)
		log, _ = s.Log(tp("t", 0))
		if log.EndOffset() != end {
			t.Errorf("the log ends at %d, want %d", log.EndOffset(), end)
		}
		if n := j.count("is full"); n != 1 {
			t.Errorf("%d log lines say that the directory is full, want 1", n)
		}
		if err := appendOne(log); !vfs.IsNoSpace(err) {
			t.Errorf("append to a full disk: error %v, want no room", err)
		}
		mem.SetCapacity(plenty)
		time.Sleep(2 * fullCheckInterval)
		fill(t, log, 1)
		stop(t, s)
		if size := reserveSize(t, mem, "/a"); size != 2<<20 {
			t.Errorf("the reserve has %d bytes, want %d", size, 2<<20)
		}
		cfg := reserving("/a")
		cfg.ReserveBytes = 0
		stop(t, started(t, cfg, mem))
		if exists(t, mem, "/a/"+reserveFile) {
			t.Error("a reserve of 0 bytes has a file")
		}
	})
}

// Without a reserve a stop may not be clean, but nothing is lost.
func TestStopOnFullDiskWithoutReserve(t *testing.T) {
	mem := vfstest.NewMem()
	s := loaded(t, mem, "/a")
	log := mustCreate(t, s, tp("t", 0))
	mem.SetCapacity(mem.Used() + 100<<10)
	fillUp(t, log)
	mem.SetCapacity(mem.Used())
	end := log.EndOffset()
	err := s.Stop(t.Context())
	if !vfs.IsNoSpace(err) || strings.Contains(err.Error(), "\n") || !strings.Contains(err.Error(), "the next start recovers it") {
		t.Errorf("Stop on a full disk: error %v, want one line that says that the next start recovers the log", err)
	}
	if n := mem.OpenFiles(); n != 0 {
		t.Errorf("%d files are still open", n)
	}
	s, err = openDirs(mem, "/a")
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Identify(1, "c"); err != nil {
		t.Fatal(err)
	}
	if err := load(s); err != nil && (!vfs.IsNoSpace(err) || !strings.Contains(err.Error(), "make some room and start again")) {
		t.Errorf("start on a full disk: error %v, want one that asks for room", err)
	}
	s.Stop(t.Context())
	mem.SetCapacity(plenty)
	s = loaded(t, mem, "/a")
	defer stop(t, s)
	log, _ = s.Log(tp("t", 0))
	if batches, err := readAll(log); err != nil || log.EndOffset() != end || int64(len(batches)) != end/2 {
		t.Errorf("%d batches up to offset %d can be read, error %v; want %d up to %d", len(batches), log.EndOffset(), err, end/2, end)
	}
}

// New partitions go to a directory with free space, even if the full one has fewer partitions.
func TestFullDirectoryGetsNoPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		faults := vfstest.NewFaults(vfstest.NewMem())
		s := started(t, kafkaIntervals("/a", "/b"), faults)
		defer stop(t, s)
		log := mustCreate(t, s, tp("t", 0)) // in /a
		mustCreate(t, s, tp("t", 1))
		faults.Inject(vfstest.FailOp(vfstest.OpWrite, "/a/t-0/", vfs.ErrNoSpace))
		if err := appendOne(log); !vfs.IsNoSpace(err) {
			t.Fatalf("append to a full disk: error %v, want no room", err)
		}
		for i := range int32(3) {
			if log := mustCreate(t, s, tp("new", i)); !strings.HasPrefix(log.Dir(), "/b/") {
				t.Errorf("a new partition is in %s, want the directory that has room", log.Dir())
			}
		}
		faults.Inject(nil)
	})
}

// Subscribers are notified when partitions can be created that the disk had no space for.
func TestFailedCreationsAreRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		told := make(chan struct{}, 10)
		s := started(t, kafkaIntervals("/a"), mem, func(s *Store) { s.Placement.OnSpaceAvailable(func() { told <- struct{}{} }) })
		defer stop(t, s)
		mem.SetCapacity(mem.Used())
		_, err := s.Create(tp("t", 0), protocol.TopicID{1}, smallTopic(), true)
		if !vfs.IsNoSpace(err) || !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("Create on a full disk: error %v, want KafkaStorageError because there is no room", err)
		}
		if exists(t, mem, "/a/t-0") {
			t.Error("a failed creation left a directory")
		}
		time.Sleep(10 * time.Second)
		if len(told) != 0 {
			t.Error("the subscriber was called while the disk was full")
		}
		mem.SetCapacity(plenty)
		time.Sleep(2 * fullCheckInterval)
		if len(told) != 1 {
			t.Errorf("the subscriber was called %d times, want once", len(told))
		}
		fill(t, mustCreate(t, s, tp("t", 0)), 1)
	})
}
