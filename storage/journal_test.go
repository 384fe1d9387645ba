package storage

import (
	"context"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/journal"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// TestPowerLoss has the random cases. These are the ones that it does not reach.

const (
	journalPath = "/a/" + journal.FileName
	segmentPath = "/a/t-0/00000000000000000000.log"
)

func durableTopic() *config.Topic {
	cfg := smallTopic()
	cfg.Durable = true
	cfg.SegmentBytes = 1 << 30
	return cfg
}

// durableStore is a Store with the durable log t-0, and without periodic work. It stops with its test.
type durableStore struct {
	*Store
	t      *testing.T
	mem    *vfstest.Mem
	faults *vfstest.Faults
	log    *commitlog.Log
}

func openDurable(t *testing.T, mem *vfstest.Mem, boot string) *durableStore {
	t.Helper()
	s := &durableStore{t: t, mem: mem, faults: vfstest.NewFaults(mem)}
	cfg := Config{
		Storage: config.Storage{Dirs: []string{"/a"}, JournalBytes: 4 << 20},
		FileID:  func(path string) (string, error) { return boot + path, nil },
	}
	var err error
	s.Store, err = Open(cfg, s.faults, commitlog.NewFileCache(50), nil)
	must(t, err)
	t.Cleanup(func() { _ = s.Stop(context.Background()) }) // some tests break the disk
	must(t, s.Identify(1, "c"))
	must(t, s.Load(t.Context(), func(string) *config.Topic { return durableTopic() }))
	s.Doubts.AllMissingNoted()
	var found bool
	if s.log, found = s.Log(tp("t", 0)); !found {
		s.log, err = s.Create(tp("t", 0), [16]byte{1}, durableTopic(), true)
		must(t, err)
	}
	return s
}

// append appends a record, and lets the journal do what it can.
func (s *durableStore) append(value string, epoch int32) {
	s.t.Helper()
	b := record.NewBuilder()
	b.Append(time.Now().UnixMilli(), nil, []byte(value))
	batch, err := b.Build()
	must(s.t, err)
	_, err = s.log.AppendAsLeader(batch, epoch, record.Client)
	must(s.t, err)
	synctest.Wait()
}

func (s *durableStore) appendAll(values string) {
	s.t.Helper()
	for value := range strings.FieldsSeq(values) {
		s.append(value, 0)
	}
}

// cutPower returns the disk without anything that was not synced.
func (s *durableStore) cutPower() *vfstest.Mem { return s.mem.Crash(rand.New(vfstest.KeepsNothing{})) }

// commit stores the high watermark at the log's end.
func (s *durableStore) commit() {
	s.t.Helper()
	s.log.AdvanceHighWatermark(s.log.EndOffset())
	must(s.t, s.Directories[0].checkpoints.update(highWatermarks))
}

func (s *durableStore) wantValues(want string) {
	s.t.Helper()
	batches, err := readAll(s.log)
	must(s.t, err)
	var values []string
	for _, b := range batches {
		for r, err := range b.Records(1 << 20) {
			must(s.t, err)
			values = append(values, string(r.Value[:1]))
		}
	}
	if got := strings.Join(values, " "); got != want {
		s.t.Errorf("the log has %q, want %q", got, want)
	}
}

func (s *durableStore) wantEvidence(want Evidence) {
	s.t.Helper()
	if got := s.Doubts.Evidence(tp("t", 0)); got != want {
		s.t.Errorf("the evidence is %+v, want %+v", got, want)
	}
}

func (s *durableStore) wantDurableEnd(want int64) {
	s.t.Helper()
	if got := s.log.Durability.End(); got != want {
		s.t.Errorf("the log is durable up to %d, want %d", got, want)
	}
}

func (s *durableStore) hangSyncOf(path string) {
	s.faults.Hang(func(c vfstest.Call) bool { return c.Op == vfstest.OpSync && c.Name == path })
	s.t.Cleanup(s.faults.Resume)
}

func overwrite(t *testing.T, fsys vfs.FS, path string, position int64) {
	t.Helper()
	file, err := fsys.OpenFile(path, os.O_RDWR, 0)
	must(t, err)
	defer file.Close()
	_, err = file.WriteAt([]byte("??"), position)
	must(t, err)
}

var lostNothing = Evidence{Doubt: replicastatus.Rebooted, AfterReboot: true, WasDurable: true}

func TestPowerFailureLeavesNoTrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openDurable(t, vfstest.NewMem(), "1")
		s.appendAll("a b c")
		s.commit()
		disk := s.cutPower()
		if segment := strings.Trim(get(t, disk, segmentPath), "\x00"); segment != "" {
			t.Fatalf("the segment has kept %d bytes, so nothing needs the journal", len(segment))
		}
		for _, boot := range []string{"2", "3"} { // the second start finds the first one's doubts
			s = openDurable(t, disk, boot)
			s.wantValues("a b c")
			s.wantEvidence(lostNothing)
			if hw := s.log.HighWatermark(); hw != 3 {
				t.Errorf("the high watermark is %d, want 3", hw)
			}
			disk = s.cutPower()
		}
	})
}

func TestSmallAppendWaitsForTheLargeOneBeforeIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openDurable(t, vfstest.NewMem(), "1")
		s.append("a", 0)
		s.hangSyncOf(segmentPath)
		s.append(strings.Repeat("b", 200<<10), 0)
		s.append("c", 0)
		s.wantDurableEnd(1)
		openDurable(t, s.cutPower(), "2").wantValues("a")
		s.faults.Resume()
		synctest.Wait()
		s.wantDurableEnd(3)
		s.append("d", 0)
		openDurable(t, s.cutPower(), "2").wantValues("a b c d")
	})
}

func TestEntriesOnTheirWayDoNotOutliveATruncation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openDurable(t, vfstest.NewMem(), "1")
		s.hangSyncOf(journalPath)
		s.appendAll("a b c")
		must(t, s.log.TruncateTo(1))
		s.faults.Resume()
		synctest.Wait()
		openDurable(t, s.cutPower(), "2").wantValues("a")
		s.hangSyncOf(journalPath)
		s.append("x", 1)
		s.wantDurableEnd(1)
	})
}

func TestRecordsThatKillLeavesInTheCacheAreSyncedAtTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openDurable(t, vfstest.NewMem(), "1")
		s.hangSyncOf(journalPath)
		s.appendAll("a b")
		s = openDurable(t, s.mem.Kill(), "1")
		s.wantEvidence(Evidence{})
		openDurable(t, s.cutPower(), "2").wantValues("a b")
	})
}

func TestRestartAfterAFailedSyncBelievesTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openDurable(t, vfstest.NewMem(), "1")
		s.appendAll("a b")
		s.faults.Inject(vfstest.FailOp(vfstest.OpSync, segmentPath, vfstest.ErrInjected))
		if err := s.log.Flusher.Sync(2); err == nil {
			t.Fatal("the sync has not failed")
		}
		s = openDurable(t, s.mem.Kill(), "1")
		openDurable(t, s.cutPower(), "2").wantValues("a b")
		if exists(t, s.mem, "/a/"+failedSyncFile) {
			t.Error("every later start would drop the cache")
		}
	})
}

func TestDamagedJournalRaisesADoubt(t *testing.T) {
	const secondGroup = 3*4096 + 64
	for name, c := range map[string]struct {
		end        func(*durableStore) *vfstest.Mem
		boot       string
		wantValues string
		want       Evidence
	}{
		"after a power failure": {
			end: (*durableStore).cutPower, boot: "2", wantValues: "a",
			want: Evidence{Doubt: replicastatus.Rebooted, AfterReboot: true, Limit: replicastatus.NoLimit},
		},
		"but not after kill -9": {end: func(s *durableStore) *vfstest.Mem { return s.mem.Kill() }, boot: "1", wantValues: "a b c"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := openDurable(t, vfstest.NewMem(), "1")
				s.appendAll("a b c")
				disk := c.end(s)
				overwrite(t, disk, journalPath, secondGroup)
				s = openDurable(t, disk, c.boot)
				s.wantValues(c.wantValues)
				s.wantEvidence(c.want)
			})
		})
	}
}

func TestFlippedBitAndRebootKeepTheLaterRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openDurable(t, vfstest.NewMem(), "1")
		s.appendAll("a b c d e f")
		s.commit()
		for range 2 { // the second check finds the journal idle
			must(t, s.Directories[0].trimJournal(time.Now()))
			synctest.Wait()
		}
		disk := s.cutPower()
		overwrite(t, disk, segmentPath, s.log.Size()/6+record.HeaderSize+2)
		s = openDurable(t, disk, "2")
		if end := s.log.EndOffset(); end != 6 {
			t.Errorf("the log ends at %d, want 6", end)
		}
		if !s.log.Damaged() {
			t.Error("the log knows of no damage")
		}
	})
}

func TestReplayLeavesTheRecordsOfAnotherBrokerAlone(t *testing.T) {
	for name, c := range map[string]struct {
		epoch     int32
		stopFile  bool
		values    string
		wantAfter string
	}{
		"it has written other records in the same epoch": {values: "x", wantAfter: "x"},
		"it has written the same record in a later one":  {epoch: 1, values: "a", wantAfter: "a"},
		"it has stopped cleanly":                         {stopFile: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := openDurable(t, vfstest.NewMem(), "1")
				s.appendAll("a b c")
				disk := s.cutPower()
				cfg := durableTopic()
				cfg.Durable = false
				log, err := commitlog.Open(commitlog.Options{
					FS: disk, Dir: "/a/t-0", Partition: tp("t", 0), Config: cfg, Files: commitlog.NewFileCache(50),
				})
				must(t, err)
				other := durableStore{t: t, log: log}
				for value := range strings.FieldsSeq(c.values) {
					other.append(value, c.epoch)
				}
				must(t, log.Close(t.Context()))
				if c.stopFile {
					put(t, disk, "/a/"+cleanShutdownFile, "")
				}
				openDurable(t, disk, "2").wantValues(c.wantAfter)
			})
		})
	}
}

func TestFollowerStoresNoHighWatermarkBeyondItsDurableRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openDurable(t, vfstest.NewMem(), "1")
		s.append("a", 0)
		s.hangSyncOf(journalPath)
		s.append("b", 0)
		s.commit()
		openDurable(t, s.cutPower(), "2").wantEvidence(lostNothing)
	})
}

func TestPowerFailureAfterATruncationOfCommittedRecordsIsNoLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openDurable(t, vfstest.NewMem(), "1")
		s.appendAll("a b c")
		s.commit()
		must(t, s.log.TruncateTo(1))
		s = openDurable(t, s.cutPower(), "2")
		s.wantValues("a")
		s.wantEvidence(lostNothing)
	})
}

func TestCleanStopLeavesNoJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openDurable(t, vfstest.NewMem(), "1")
		s.appendAll("a b")
		must(t, s.Stop(t.Context()))
		disk := s.cutPower()
		if exists(t, disk, journalPath) {
			t.Error("the journal is still there")
		}
		openDurable(t, disk, "2").wantValues("a b")
	})
}

func TestHealthHasTheTimeOfTheJournalsSyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const syncTime = 80 * time.Millisecond
		s := openDurable(t, vfstest.NewMem(), "1")
		s.faults.Delay(func(c vfstest.Call) time.Duration {
			if c.Op == vfstest.OpSync && c.Name == journalPath {
				return syncTime
			}
			return 0
		})
		defer s.faults.Delay(nil)
		s.append("a", 0)
		time.Sleep(time.Second)
		if got := s.Directories.Health()[0].SyncTime; (got - syncTime).Abs() > syncTime/4 {
			t.Errorf("a sync takes %v, want about %v", got, syncTime)
		}
	})
}
