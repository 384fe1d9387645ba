package storage

import (
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// startedAfterBoot is started, on a host with this boot id.
func startedAfterBoot(t *testing.T, fsys vfs.FS, boot string, dirs ...string) *Store {
	t.Helper()
	cfg := kafkaIntervals(dirs...)
	cfg.FileID = func(path string) (string, error) { return boot + path, nil }
	s := started(t, cfg, fsys)
	s.Doubts.AllMissingNoted()
	return s
}

// acknowledge appends one batch with this many records, and commits it as a single replica does.
func acknowledge(t *testing.T, log *commitlog.Log, records int) {
	t.Helper()
	b := record.NewBuilder()
	for range records {
		b.Append(time.Now().UnixMilli(), nil, nil)
	}
	batch, err := b.Build()
	must(t, err)
	_, err = log.AppendAsLeader(batch, 0, record.Client)
	must(t, err)
	must(t, log.Limit().Cover(log.EndOffset()))
	log.AdvanceHighWatermark(log.Limit().CoveredEnd())
}

// createLarge creates a log that never begins a second segment, so that only the limits cause syncs.
func createLarge(t *testing.T, s *Store, name protocol.TopicPartition) *commitlog.Log {
	t.Helper()
	log := mustCreate(t, s, name)
	cfg := smallTopic()
	cfg.SegmentBytes = 1 << 30
	cfg.SegmentIndexBytes = 1 << 20
	log.SetConfig(cfg)
	return log
}

// afterPowerLoss returns what a start after a power failure at this moment finds out about t-0. The disk keeps nothing unsynced.
func afterPowerLoss(t *testing.T, mem *vfstest.Mem, dirs ...string) (e Evidence, end int64) {
	t.Helper()
	s := loadedAfterBoot(t, mem.Crash(rand.New(firstChoice{})), "later", dirs...)
	defer stop(t, s)
	return evidenceOf(s, tp("t", 0))
}

// firstChoice makes Mem.Crash take the first of its odds, with which nothing survives.
type firstChoice struct{}

func (firstChoice) Uint64() uint64 { return 1 << 32 }

func evidenceOf(s *Store, name protocol.TopicPartition) (e Evidence, end int64) {
	if log, found := s.Log(name); found {
		end = log.EndOffset()
	} else {
		s.Doubts.NoteMissing(name)
	}
	return s.Doubts.Evidence(name), end
}

func TestLimitFollowsTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		s := startedAfterBoot(t, mem, "1", "/a")
		defer stop(t, s)
		log := createLarge(t, s, tp("t", 0))
		expect := func(when string, least, most int64) {
			t.Helper()
			synctest.Wait()
			e, _ := afterPowerLoss(t, mem, "/a")
			if headroom := e.Limit - log.EndOffset(); headroom < least || headroom > most {
				t.Errorf("%s: the limit is %d beyond the end, want %d to %d", when, headroom, least, most)
			}
		}
		acknowledge(t, log, 100)
		expect("after the first batch", 10_000, 10_000)
		for range 60 {
			acknowledge(t, log, 2000)
			time.Sleep(time.Second)
		}
		expect("at 2,000 records a second", 20*2000, 50*2000)
		time.Sleep(3 * time.Minute)
		expect("after a pause", 10_000, 20_000)

		time.Sleep(idleBeforeNoLimit)
		if e, end := afterPowerLoss(t, mem, "/a"); e.Limit != 0 || end != log.EndOffset() {
			t.Errorf("an idle log has the limit %d and ends at %d, want no limit and %d", e.Limit, end, log.EndOffset())
		}
		acknowledge(t, log, 1)
		expect("after the next record", 10_000, 10_000)
	})
}

// countLimitWrites returns a file system that counts the syncs of the file of the limits.
func countLimitWrites(mem *vfstest.Mem) (*vfstest.Faults, *atomic.Int64) {
	faults := vfstest.NewFaults(mem)
	writes := new(atomic.Int64)
	faults.Inject(func(c vfstest.Call) error {
		if c.Op == vfstest.OpSync && strings.Contains(c.Name, limitsFile) {
			writes.Add(1)
		}
		return nil
	})
	return faults, writes
}

func TestSteadyProducerNeverWaitsForTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		faults, writes := countLimitWrites(vfstest.NewMem())
		s := startedAfterBoot(t, faults, "1", "/a")
		defer stop(t, s)
		log := createLarge(t, s, tp("t", 0))
		acknowledge(t, log, 1)
		faults.Delay(func(c vfstest.Call) time.Duration {
			if c.Op == vfstest.OpSync && strings.Contains(c.Name, limitsFile) {
				return 900 * time.Millisecond
			}
			return 0
		})
		time.Sleep(300 * time.Millisecond) // so that no append coincides with a measurement of the rate, or with the end of a write
		for range 200 {
			before := time.Now()
			acknowledge(t, log, 1000)
			if waited := time.Since(before); waited > 0 {
				t.Fatalf("offset %d has waited for %v", log.EndOffset(), waited)
			}
			time.Sleep(time.Second)
		}
		const renewals, atStart = 200 / 15, 3 // a renewal comes after 3/8 of 40 s; the first writes find the rate
		if n := writes.Load(); n > renewals+atStart {
			t.Errorf("%d writes of the limits in 200 s, want at most %d", n, renewals+atStart)
		}
	})
}

func TestLogsShareAWriteOfTheLimits(t *testing.T) {
	faults, writes := countLimitWrites(vfstest.NewMem())
	s := loadedAfterBoot(t, faults, "1", "/a")
	defer stop(t, s)
	var logs []*commitlog.Log
	for i := range int32(100) {
		log := mustCreate(t, s, tp("t", i))
		fill(t, log, 1)
		logs = append(logs, log)
	}
	for _, log := range logs {
		must(t, log.Limit().Cover(2))
		if covered, synced := log.Limit().CoveredEnd(), log.Flusher.SyncedOffset(); covered != 2 || synced != 0 {
			t.Fatalf("%v is covered up to %d and synced up to %d, want 2 and 0", log.Partition(), covered, synced)
		}
	}
	if n := writes.Load(); n != 1 {
		t.Errorf("%d writes of the limits, want 1", n)
	}
}

func TestFirstRecordsOfManyLogsCostLinearWrites(t *testing.T) {
	const logs = 1500
	faults := vfstest.NewFaults(vfstest.NewMem())
	var written atomic.Int64
	faults.Inject(func(c vfstest.Call) error {
		if strings.Contains(c.Name, limitsFile) {
			written.Add(int64(c.Len))
		}
		return nil
	})
	s := loadedAfterBoot(t, faults, "1", "/a")
	defer stop(t, s)
	for i := range int32(logs) {
		acknowledge(t, mustCreate(t, s, tp("t", i)), 1)
	}
	if n, most := written.Load(), int64(3*logs*len("t 1000 10001\n")+logs*trailerWordBytes); n > most {
		t.Errorf("the limits of %d logs have taken %d bytes, want at most %d", logs, n, most)
	}
}

func TestLimitThatKillLeftUnsyncedIsNotUsed(t *testing.T) {
	mem := vfstest.NewMem()
	s := loadedAfterBoot(t, mem, "1", "/a")
	createLarge(t, s, tp("t", 0))
	must(t, mem.SyncDir("/a"))
	mem = killed(t, s, mem)
	must(t, vfs.WriteFile(mem, "/a/"+limitsFile, []byte("0\n1\nt 0 10000\n"), false))
	s = loadedAfterBoot(t, mem, "1", "/a")
	defer stop(t, s)
	log, _ := s.Log(tp("t", 0))
	acknowledge(t, log, 10)
	if e, end := afterPowerLoss(t, mem, "/a"); max(end, e.Limit) < 10 {
		t.Errorf("the log ends at %d with %+v, after 10 acknowledged records", end, e)
	}
}

func TestParseLimits(t *testing.T) {
	for content, want := range map[string]int64{ // −1: damaged
		"0\n0\n":                            0,
		"0\n1\nt 0 100\n":                   100,
		"0\n1\nt 0 100\nt 0 300\nt 0 200\n": 300,
		"0\n1\nt 0 100\nt 0 3000":           100,
		"0\n1\nt 0 100\nt 0 30\x00\x00\n":   100,
		"":                                  -1,
		"0\n":                               -1,
		"0\n2\nt 0 100\n":                   -1,
		"0\n1\nt 0 10":                      -1,
		"0\n1\nt 0 1\x00\x00\n":             -1,
		"1\n1\nt 0 100\n":                   -1,
	} {
		limits, err := parseLimits([]byte(content))
		got := limits[tp("t", 0)]
		if err != nil {
			got = -1
		}
		if got != want {
			t.Errorf("%q has the limit %d (%v), want %d", content, got, err, want)
		}
	}
}

func TestFullDiskSyncsInPlaceOfALimit(t *testing.T) {
	faults := vfstest.NewFaults(vfstest.NewMem())
	faults.Inject(func(c vfstest.Call) error {
		if c.Op == vfstest.OpWrite && strings.Contains(c.Name, limitsFile) {
			return vfs.ErrNoSpace
		}
		return nil
	})
	s := loadedAfterBoot(t, faults, "1", "/a")
	defer stop(t, s)
	log := mustCreate(t, s, tp("t", 0))
	fill(t, log, 1)
	if covered := log.Limit().CoveredEnd(); covered != 0 {
		t.Fatalf("the log is covered up to %d without a limit", covered)
	}
	must(t, log.Limit().Cover(2))
	if synced := log.Flusher.SyncedOffset(); synced != 2 {
		t.Errorf("the log is synced up to %d, want 2", synced)
	}
}

func TestEvidenceAfterStart(t *testing.T) {
	const limits = "/a/" + limitsFile
	rebooted := func(limit int64) Evidence {
		return Evidence{Doubt: replicastatus.Rebooted, AfterReboot: true, Limit: limit}
	}
	missing := func(limit int64) Evidence {
		return Evidence{Doubt: replicastatus.Missing, AfterReboot: true, Limit: limit}
	}
	newDisk := Evidence{Doubt: replicastatus.Missing, Limit: replicastatus.NoLimit}
	for _, c := range []struct {
		name   string
		change func(*vfstest.Mem) error
		dirs   []string
		want   Evidence
	}{
		{"a power failure", nil, nil, rebooted(10_010)},
		{"no file, as after a crash of Kafka", func(m *vfstest.Mem) error {
			must(t, m.Remove(journalPath))
			return m.Remove(limits)
		}, nil, rebooted(0)},
		{"data from before format 15", func(m *vfstest.Mem) error {
			must(t, m.Remove(limits))
			return vfs.WriteFileAtomic(m, "/a/"+doubtsFileName, []byte(`{"version":1,"format":14,"lock":"1/a/.lock"}`))
		}, nil, rebooted(replicastatus.NoLimit)},
		{"an empty file", func(m *vfstest.Mem) error { return vfs.WriteFileAtomic(m, limits, nil) }, nil, rebooted(replicastatus.NoLimit)},
		{"a number that is cut off", func(m *vfstest.Mem) error {
			return vfs.WriteFileAtomic(m, limits, []byte("0\n1\nt 0 10"))
		}, nil, rebooted(replicastatus.NoLimit)},
		{"a lost partition directory", func(m *vfstest.Mem) error { return m.RemoveAll("/a/t-0") }, nil, missing(10_010)},
		{"a log that has left no trace", func(m *vfstest.Mem) error {
			must(t, m.Remove(limits))
			return m.RemoveAll("/a/t-0")
		}, nil, missing(0)},
		{"a new disk", func(m *vfstest.Mem) error { return m.RemoveAll("/a") }, nil, newDisk},
		{"a directory that has left log.dirs", nil, []string{"/b"}, newDisk},
	} {
		mem := vfstest.NewMem()
		s := loadedAfterBoot(t, mem, "1", "/a", "/b")
		s.Doubts.AllMissingNoted()
		acknowledge(t, createLarge(t, s, tp("t", 0)), 10)
		mem = killed(t, s, mem)
		if c.change != nil {
			must(t, c.change(mem))
		}
		if c.dirs == nil {
			c.dirs = []string{"/a", "/b"}
		}
		// The evidence must outlast a clean stop, which removes the limits.
		for _, when := range []string{"at first", "after a clean stop"} {
			s = loadedAfterBoot(t, mem, "2", c.dirs...)
			if got, _ := evidenceOf(s, tp("t", 0)); got != c.want {
				t.Errorf("%s, %s: %+v, want %+v", c.name, when, got, c.want)
			}
			_, err := s.Create(tp("t", 0), protocol.TopicID{1, 2, 3}, smallTopic(), false)
			must(t, err)
			stop(t, s)
		}
	}
}

func TestNewTopicDoesNotInheritALimit(t *testing.T) {
	mem := vfstest.NewMem()
	s := loadedAfterBoot(t, mem, "1", "/a")
	s.Doubts.AllMissingNoted()
	defer stop(t, s)
	acknowledge(t, createLarge(t, s, tp("t", 0)), 10)
	must(t, s.Delete(tp("t", 0)))
	mustCreate(t, s, tp("t", 0))
	after := loadedAfterBoot(t, mem.Kill(), "2", "/a")
	defer stop(t, after)
	if e, _ := evidenceOf(after, tp("t", 0)); e.Limit != 0 {
		t.Errorf("the new log has the limit %d", e.Limit)
	}
}

// After any steps, a power failure leaves a bound for all acknowledged offsets.
func TestLimitsBoundAllAcknowledgedOffsets(t *testing.T) {
	for seed := range uint64(20 / race.Every(t)) {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			mem := vfstest.NewMem()
			s := startedAfterBoot(t, mem, "1", "/a", "/b")
			defer func() { stop(t, s) }()
			var acknowledged [3]int64
			for i := range acknowledged {
				createLarge(t, s, tp("t", int32(i)))
			}
			for step := range 30 {
				i := rng.IntN(len(acknowledged))
				log, _ := s.Log(tp("t", int32(i)))
				cfg := *log.Config()
				cfg.SegmentBytes = 1 << 30
				log.SetConfig(&cfg)
				switch rng.IntN(8) {
				case 0:
					time.Sleep(time.Duration(rng.IntN(400)) * time.Second)
				case 1:
					mem = killed(t, s, mem)
					s = startedAfterBoot(t, mem, "1", "/a", "/b")
				case 2:
					stop(t, s)
					s = startedAfterBoot(t, mem, "1", "/a", "/b")
				default:
					acknowledge(t, log, 1+rng.IntN(1<<rng.IntN(15)))
					acknowledged[i] = log.HighWatermark()
				}
				after := loadedAfterBoot(t, mem.Crash(rng), "2", "/a", "/b")
				for i, want := range acknowledged {
					e, end := evidenceOf(after, tp("t", int32(i)))
					if max(end, e.Limit) < want || e.Limit == replicastatus.NoLimit {
						t.Errorf("seed %d, step %d: t-%d ends at %d with %+v, after %d acknowledged records", seed, step, i, end, e, want)
					}
				}
				stop(t, after)
			}
		})
	}
}
