package storage

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

const scrubPeriod = 24 * time.Hour

// scrubCase is a running Store with a scrubber, inside a synctest bubble.
type scrubCase struct {
	*Store
	t         *testing.T
	mem       *vfstest.Mem
	faults    *vfstest.Faults
	logged    logLines
	rate      atomic.Int64
	producers pacing.Producers

	mu   sync.Mutex
	read []string // the partitions whose segments were read, in this order
}

func withScrubber(t *testing.T, run func(*testing.T, *scrubCase)) {
	synctest.Test(t, func(t *testing.T) {
		c := &scrubCase{t: t, mem: vfstest.NewMem()}
		c.rate.Store(64 << 20)
		c.start()
		defer func() { stop(t, c.Store) }()
		run(t, c)
	})
}

// scrubTopic derives the settings of a topic from its name.
func scrubTopic(name string) *config.Topic {
	cfg := smallTopic()
	cfg.SegmentBytes = 4 << 20
	if name == "short-segments" {
		cfg.SegmentBytes = 200 << 10
	}
	cfg.Compact = name == "compacted"
	if name != "forever" {
		cfg.RetentionMS = defaultRetention.Milliseconds()
	}
	return cfg
}

func (c *scrubCase) start() {
	c.t.Helper()
	c.faults = vfstest.NewFaults(c.mem)
	cfg := kafkaIntervals("/a")
	cfg.RetentionCheck = 1000 * time.Hour
	cfg.Producers = &c.producers
	cfg.Scrub = func() config.Scrub { return config.Scrub{Period: scrubPeriod, MaxBytesPerSecond: c.rate.Load()} }
	var err error
	c.Store, err = Open(cfg, c.faults, commitlog.NewFileCache(50), slog.New(slog.NewTextHandler(&c.logged, nil)))
	must(c.t, err)
	must(c.t, c.Identify(1, "c"))
	must(c.t, c.Load(c.t.Context(), scrubTopic))
	c.faults.Inject(c.noteRead)
	must(c.t, c.Start(c.t.Context()))
}

func (c *scrubCase) restart() {
	stop(c.t, c.Store)
	c.start()
}

func readsSegment(call vfstest.Call) bool {
	return call.Op == vfstest.OpRead && strings.HasSuffix(call.Name, ".log")
}

func (c *scrubCase) noteRead(call vfstest.Call) error {
	if readsSegment(call) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.read = slices.Compact(append(c.read, filepath.Base(filepath.Dir(call.Name))))
	}
	return nil
}

// readWithin sleeps, and returns the partitions that were read meanwhile.
func (c *scrubCase) readWithin(d time.Duration) string {
	c.mu.Lock()
	c.read = nil
	c.mu.Unlock()
	time.Sleep(d)
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return strings.Join(c.read, " ")
}

// create adds a log with batches of 64 KiB.
func (c *scrubCase) create(name protocol.TopicPartition, batches int) *commitlog.Log {
	c.t.Helper()
	log, err := c.Create(name, protocol.TopicID{1}, scrubTopic(name.Topic), true)
	must(c.t, err)
	for range batches {
		b := record.NewBuilder()
		b.Append(time.Now().UnixMilli(), []byte("key"), make([]byte, 64<<10))
		batch, err := b.Build()
		must(c.t, err)
		_, err = log.AppendAsLeader(batch, 0, record.Client)
		must(c.t, err)
	}
	log.AdvanceHighWatermark(log.EndOffset())
	return log
}

func (c *scrubCase) status() replicastatus.Directory {
	synctest.Wait()
	return c.Scrubber.Directories()[0]
}

func (c *scrubCase) setRate(rate int64) {
	c.rate.Store(rate)
	c.Scrubber.ApplySettings()
}

func TestScrubberReadsAllLogsOnceInAPeriod(t *testing.T) {
	withScrubber(t, func(t *testing.T, c *scrubCase) {
		for _, topic := range []string{"a", "forever", "compacted", "__internal"} {
			c.create(tp(topic, 0), 1)
		}
		const all = "__internal-0 compacted-0 forever-0 a-0"
		for i, phase := range []struct {
			length time.Duration
			want   string
		}{{scrubInitialDelay - time.Second, ""}, {time.Minute, all}, {scrubPeriod - 2*time.Minute, ""}, {2 * time.Minute, all}} {
			if got := c.readWithin(phase.length); got != phase.want {
				t.Errorf("phase %d reads %q, want %q", i, got, phase.want)
			}
		}
		checked := c.status().Checked
		c.restart()
		if got := c.readWithin(time.Hour); got != "" || time.Since(checked) > 2*time.Hour || !c.status().Checked.Equal(checked) {
			t.Errorf("after a restart it reads %q, and has the status %+v", got, c.status())
		}
	})
}

func TestScrubberGoesOnAfterARestart(t *testing.T) {
	withScrubber(t, func(t *testing.T, c *scrubCase) {
		c.create(tp("a", 0), 1)
		size := c.create(tp("b", 0), 160).Size()
		time.Sleep(scrubInitialDelay + 5500*time.Millisecond)
		before := c.status().Pass
		if before.Percent() < 40 || before.Percent() > 75 {
			t.Fatalf("after 5 of 10 seconds the pass is %+v", before)
		}
		c.restart()
		if got := c.readWithin(scrubInitialDelay + time.Minute); got != "b-0" {
			t.Errorf("it reads %q", got)
		}
		after := c.status()
		if after.Checked.IsZero() || !after.Pass.Began.Equal(before.Began) || after.Pass.DoneBytes > size*5/4 {
			t.Errorf("the status is %+v, and the log has %d bytes", after, size)
		}
	})
}

func TestScrubberLeavesNoFilesOpen(t *testing.T) {
	withScrubber(t, func(t *testing.T, c *scrubCase) {
		for i := range int32(10) {
			c.create(tp("short-segments", i), 7)
		}
		c.restart()
		time.Sleep(scrubInitialDelay - time.Second)
		before := c.mem.OpenFiles()
		time.Sleep(time.Minute)
		if s := c.status(); s.Checked.IsZero() || c.mem.OpenFiles() > before {
			t.Errorf("%d files are open, before the pass %d; the status is %+v", c.mem.OpenFiles(), before, s)
		}
	})
}

func TestPassRate(t *testing.T) {
	settings := config.Scrub{Period: 72 * time.Hour, MaxBytesPerSecond: 64 << 20}
	for bytes, want := range map[int64]int64{0: 1 << 20, 1e9: 1 << 20, 2e12: 15_432_098, 1e14: 64 << 20} {
		if got := passRate(bytes, settings); got != want {
			t.Errorf("%d bytes are read at %d a second, want %d", bytes, got, want)
		}
	}
}

func TestScrubberGivesWayToProducers(t *testing.T) {
	withScrubber(t, func(t *testing.T, c *scrubCase) {
		c.create(tp("a", 0), 64)
		c.setRate(1 << 40)
		var reading atomic.Int64
		c.faults.Delay(func(call vfstest.Call) time.Duration {
			if !readsSegment(call) {
				return 0
			}
			reading.Add(int64(3 * time.Millisecond))
			return 3 * time.Millisecond
		})
		shareOfDisk := func() float64 {
			reading.Store(0)
			must(t, c.Scrubber.Request("a"))
			time.Sleep(time.Minute)
			scrub := c.Scrubber.Requests()[0]
			return float64(reading.Load()) / float64(scrub.Ended.Sub(scrub.Began))
		}
		alone := shareOfDisk()
		c.producers.Note()
		if beside := shareOfDisk(); alone < 0.7 || beside > 0.6 {
			t.Errorf("it reads %.2f of the time alone, and %.2f beside producers", alone, beside)
		}
	})
}

func TestScrubberSurvivesChangesOfLogs(t *testing.T) {
	withScrubber(t, func(t *testing.T, c *scrubCase) {
		truncated := c.create(tp("a", 0), 80)
		c.create(tp("b", 0), 80)
		c.create(tp("c", 0), 1)
		time.Sleep(scrubInitialDelay + 2500*time.Millisecond)
		must(t, truncated.TruncateTo(3))
		time.Sleep(3 * time.Second)
		must(t, c.Delete(tp("b", 0)))
		if got := c.readWithin(time.Minute); got != "c-0" || c.status().Checked.IsZero() {
			t.Errorf("it reads %q, and has the status %+v", got, c.status())
		}
	})
}

func TestPassWithAnUncheckedLogIsNotComplete(t *testing.T) {
	withScrubber(t, func(t *testing.T, c *scrubCase) {
		c.create(tp("a", 0), 1)
		c.create(tp("b", 0), 1)
		c.faults.Inject(func(call vfstest.Call) error {
			if readsSegment(call) && strings.Contains(call.Name, "/a-0/") {
				return syscall.EMFILE // unlike other errors, this leaves the directory online
			}
			return c.noteRead(call)
		})
		got := c.readWithin(time.Hour)
		if s := c.status(); got != "b-0" || !s.Checked.IsZero() || s.Overdue || s.State() != replicastatus.ScrubIncomplete {
			t.Fatalf("it reads %q, and has the status %+v", got, s)
		}
		time.Sleep(2 * scrubPeriod)
		if s := c.status(); !s.Overdue || !strings.Contains(s.Pass.Error, "a-0") {
			t.Errorf("the status is %+v", s)
		}
	})
}

func TestRequestedScrub(t *testing.T) {
	withScrubber(t, func(t *testing.T, c *scrubCase) {
		c.create(tp("a", 0), 1)
		c.create(tp("b", 0), 1)
		c.create(tp("b", 1), 80)
		c.setRate(1 << 20)
		must(t, c.Scrubber.Request("b"))
		time.Sleep(1500 * time.Millisecond)
		c.setRate(0)
		if got := c.readWithin(time.Hour); got != "" || !c.Scrubber.Requests()[0].Blocked {
			t.Errorf("switched off, it reads %q, and has the requests %+v", got, c.Scrubber.Requests())
		}
		if err := c.Scrubber.Request("a"); !errors.Is(err, errScrubberOff) {
			t.Errorf("switched off, a request gets %v", err)
		}
		c.rate.Store(1 << 20)
		c.restart()
		got := c.readWithin(time.Minute)
		requests := c.Scrubber.Requests()
		if got != "b-1" || len(requests) != 1 || requests[0].State() != replicastatus.ScrubDone || requests[0].DonePartitions != 2 {
			t.Errorf("after a restart it reads %q, and has the requests %+v", got, requests)
		}
	})
}

func TestReadThatHangsDoesNotDelayTheStop(t *testing.T) {
	withScrubber(t, func(t *testing.T, c *scrubCase) {
		c.create(tp("a", 0), 1)
		c.faults.Hang(readsSegment)
		defer c.faults.Resume()
		time.Sleep(scrubInitialDelay + time.Minute)
		if c.faults.Hung() != 1 {
			t.Fatalf("%d operations hang", c.faults.Hung())
		}
		begun := time.Now()
		stop(t, c.Store)
		if took := time.Since(begun); took > 2*time.Second {
			t.Errorf("the stop takes %v", took)
		}
	})
}

func TestScrubFileIsWrittenWhenTheDiskHasRoomAgain(t *testing.T) {
	withScrubber(t, func(t *testing.T, c *scrubCase) {
		c.create(tp("a", 0), 1)
		c.faults.Inject(vfstest.FailOp(vfstest.OpWrite, scrubFileName, syscall.ENOSPC))
		time.Sleep(time.Hour)
		if s := c.status(); s.Failed || s.Checked.IsZero() || exists(t, c.mem, "/a/"+scrubFileName) {
			t.Fatalf("the status is %+v", s)
		}
		c.faults.Inject(nil)
		time.Sleep(2 * scrubSaveRetry)
		if !exists(t, c.mem, "/a/"+scrubFileName) {
			t.Error("the file is missing")
		}
	})
}

func TestDamagedScrubFileDoesNoHarm(t *testing.T) {
	withScrubber(t, func(t *testing.T, c *scrubCase) {
		c.create(tp("a", 0), 1)
		time.Sleep(time.Hour)
		const path = "/a/" + scrubFileName
		intact := get(t, c.mem, path)
		for _, content := range []string{"", intact[:len(intact)/2], strings.ReplaceAll(intact, "2000-", "2001-")} {
			stop(t, c.Store)
			put(t, c.mem, path, content)
			c.start()
			ended := c.Damage.Ended()
			if got := c.readWithin(time.Hour); got != "a-0" || len(ended) != 1 || ended[0].File != path {
				t.Errorf("with %q it reads %q, and reports %+v", content, got, ended)
			}
		}
	})
}

// note reports damage in the first segment of a partition.
func (c *scrubCase) note(name protocol.TopicPartition, from int64, state replicastatus.DamageState) {
	c.Directories[0].noteDamage(replicastatus.Damage{
		Topic: name.Topic, Partition: name.Partition, File: fmt.Sprintf("/a/%v/0.log", name), From: from, To: from + 1,
		Reason: "wrong checksum", Found: time.Now(), State: state,
	})
}

func TestIncidents(t *testing.T) {
	withScrubber(t, func(t *testing.T, c *scrubCase) {
		a, b := tp("a", 0), tp("b", 0)
		c.create(a, 1)
		c.create(b, 1)
		expect := func(when string, want int) {
			t.Helper()
			if got := c.status().Incidents; got != want {
				t.Fatalf("%s, there are %d incidents, want %d", when, got, want)
			}
		}
		time.Sleep(time.Hour)
		c.note(a, 0, replicastatus.DamageFound)
		c.note(a, 5, replicastatus.DamageRepaired)
		time.Sleep(scrubPeriod / 2)
		c.note(b, 0, replicastatus.DamageRepaired)
		expect("without a check in between", 1)

		time.Sleep(scrubPeriod)
		c.restart()
		c.note(a, 0, replicastatus.DamageFound)
		c.note(a, 0, replicastatus.DamageRepaired)
		expect("after open damage was found again", 1)
		c.note(a, 0, replicastatus.DamageRepaired)
		expect("after a pass", 2)

		must(t, c.Scrubber.Request("b"))
		time.Sleep(time.Second)
		must(t, c.Scrubber.Request("b"))
		time.Sleep(2 * shortestIncident)
		c.note(a, 7, replicastatus.DamageRepaired)
		expect("after the check of another topic", 2)
		c.note(b, 7, replicastatus.DamageRepaired)
		expect("after the check of that topic", 3)
		c.restart()
		if !c.status().ShouldBeReplaced() || c.logged.count("replace it") != 1 || len(c.Damage.Ended()) != 6 {
			t.Errorf("the status is %+v, and the history %+v", c.status(), c.Damage.Ended())
		}
	})
}

func TestHistoryExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h damageHistory
		add := func() int {
			incidents, _ := h.add(replicastatus.Damage{Found: time.Now(), State: replicastatus.DamageRepaired}, time.Time{})
			return incidents
		}
		add()
		time.Sleep(longestIncident)
		if n := add(); n != 2 {
			t.Errorf("without a scrubber there are %d incidents after a week", n)
		}
		time.Sleep(replicastatus.IncidentMemory - time.Hour)
		if left := h.snapshot(); len(left.Entries) != 1 || len(left.Incidents) != 1 {
			t.Errorf("this is left: %+v", left)
		}
	})
}

func TestThousandsOfDamagedLogs(t *testing.T) {
	withScrubber(t, func(t *testing.T, c *scrubCase) {
		for i := range int32(5000) {
			c.note(tp("a", i), 0, replicastatus.DamageFound)
			c.note(tp("a", i), 0, replicastatus.DamageRemoved)
		}
		time.Sleep(2 * noteLifetime)
		if n := c.logged.count("\n"); n > 60 || c.logged.count("were left out") == 0 {
			t.Errorf("%d lines are logged", n)
		}
		if len(c.Damage.Partitions()) != 0 || len(c.Damage.logs) != 0 {
			t.Errorf("%d logs stay listed", len(c.Damage.logs))
		}
		if n := len(c.Damage.Ended()); n != replicastatus.DamageMemory || c.status().Incidents != 1 {
			t.Errorf("the history has %d entries, and the status is %+v", n, c.status())
		}
	})
}
