package storage

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func TestFlusherChecksOnlyChangedLogs(t *testing.T) {
	s := loaded(t, vfstest.NewMem(), "/a") // its flusher does not run
	defer stop(t, s)
	a, b := tp("a", 0), tp("b", 0)
	mustCreate(t, s, a)
	log := mustCreate(t, s, b)
	list := s.newFlusher(s.Directories[0])
	checks := func(when string, want ...protocol.TopicPartition) {
		t.Helper()
		list.addChanged()
		var got []protocol.TopicPartition
		for _, h := range list.logs {
			got = append(got, h.tp)
			if err := list.flushLog(h, time.Now(), time.Now()); err != nil {
				t.Fatal(err)
			}
		}
		list.removeIdle()
		if slices.SortFunc(got, protocol.TopicPartition.Compare); !slices.Equal(got, want) {
			t.Errorf("%s the flusher checks %v, want %v", when, got, want)
		}
	}
	checks("at first", a, b)
	checks("while nothing changes")
	fill(t, log, 2)
	checks("after appends", b)
	checks("without flush.ms")
	cfg := smallTopic()
	cfg.FlushMS = time.Hour.Milliseconds()
	s.SetTopicConfig("b", cfg)
	checks("after a new configuration", b)
	checks("while records wait for flush.ms", b)
	if err := log.Flusher.Sync(log.EndOffset()); err != nil {
		t.Fatal(err)
	}
	checks("after a sync", b)
	checks("at last")
}

// A log that was idle for long gets its sealed segments synced and its deleted files removed.
func TestIdleLogIsMaintainedAfterChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := started(t, kafkaIntervals("/a"), vfstest.NewMem())
		defer stop(t, s)
		cfg := smallTopic()
		cfg.FileDeleteDelayMS = (3 * purgeInterval).Milliseconds()
		log, err := s.Create(tp("t", 0), protocol.TopicID{1}, cfg, true)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		fill(t, log, 20)
		time.Sleep(2 * defaultPollInterval)
		synctest.Wait()
		if log.SegmentCount() == 1 || log.Flusher.SealedUnsynced() {
			t.Errorf("%d segments, some unsynced: %v; want several, and the sealed ones synced", log.SegmentCount(), log.Flusher.SealedUnsynced())
		}
		if err := log.Retention.AdvanceStartOffset(log.AdvanceHighWatermark(log.EndOffset())); err != nil {
			t.Fatal(err)
		}
		if n, err := log.Retention.DeleteExpired(time.Now()); n == 0 || err != nil {
			t.Fatalf("%d segments were deleted, error %v; want some", n, err)
		}
		time.Sleep(5 * purgeInterval)
		synctest.Wait()
		if waiting, err := log.Retention.PurgeDeleted(time.Time{}, false); waiting != 0 || err != nil {
			t.Errorf("%d deleted files are left, error %v; want none", waiting, err)
		}
		if len(s.Directories[0].changes.deletedFiles.take()) > 0 {
			t.Error("the directory still looks for deleted files")
		}
	})
}

func TestCompactedLogsFollowThePolicy(t *testing.T) {
	s := loaded(t, vfstest.NewMem(), "/a")
	defer stop(t, s)
	mustCreate(t, s, tp("other", 0))
	log := mustCreate(t, s, tp("t", 0))
	for _, compact := range []bool{false, true, false} {
		cfg := smallTopic()
		cfg.Compact = compact
		s.SetTopicConfig("t", cfg)
		if got := slices.Collect(s.table.compactedLogs()); len(got) > 1 || slices.Contains(got, log) != compact {
			t.Errorf("compact=%v: the cleaner gets %d logs, want the log only if it is compacted", compact, len(got))
		}
	}
}

// Each offset of a log that was idle for long reaches its checkpoint file.
func TestIdleLogIsCheckpointedAfterChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := vfstest.NewMem()
		s := started(t, kafkaIntervals("/a"), fsys)
		defer stop(t, s)
		name := tp("t", 0)
		log := mustCreate(t, s, name)
		fill(t, log, 2)
		end := log.EndOffset()
		for _, c := range []struct {
			change func() error
			kind   checkpointKind
			want   int64
		}{
			{func() error { log.AdvanceHighWatermark(end); return nil }, highWatermarks, end},
			{func() error { log.SetHighWatermark(1); return nil }, highWatermarks, end}, // they stay committed
			{func() error { return log.Retention.AdvanceStartOffset(1) }, logStarts, 1},
			{log.Flusher.Checkpoint, recoveryPoints, end},
			{func() error { return log.TruncateTo(2) }, highWatermarks, 2},
		} {
			time.Sleep(3 * time.Minute)
			synctest.Wait()
			if s.Directories[0].changes.offsetsMoved.Load() || !s.Directories[0].checkpoints.verified[c.kind] {
				t.Errorf("the idle directory still compares the entries of %s", checkpointFiles[c.kind])
			}
			if err := c.change(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Minute)
			synctest.Wait()
			if got := checkpoint(t, fsys, "/a", c.kind)[name]; got != c.want {
				t.Errorf("%s has %d, want %d", checkpointFiles[c.kind], got, c.want)
			}
		}
	})
}

// A new or deleted log brings no other log back to the flusher, and the flusher's interval follows the smallest flush.ms.
func TestFlusherFollowsTheTable(t *testing.T) {
	s := loaded(t, vfstest.NewMem(), "/a")
	defer stop(t, s)
	mustCreate(t, s, tp("idle", 0))
	f := s.newFlusher(s.Directories[0])
	expect := func(when string, logs int, interval time.Duration) {
		t.Helper()
		f.addChanged()
		if len(f.logs) != logs || f.interval != interval {
			t.Errorf("%s the flusher checks %d logs every %v, want %d every %v", when, len(f.logs), f.interval, logs, interval)
		}
		for _, h := range f.logs {
			must(t, f.flushLog(h, time.Now(), time.Now()))
		}
		f.removeIdle()
	}
	flushAfter := func(topic string, ms int64) {
		cfg := smallTopic()
		cfg.FlushMS = ms
		s.SetTopicConfig(topic, cfg)
	}
	expect("at first", 1, defaultPollInterval)
	mustCreate(t, s, tp("a", 0))
	mustCreate(t, s, tp("b", 0))
	flushAfter("a", 40)
	flushAfter("b", 400)
	expect("after two creations", 2, 10*time.Millisecond)
	must(t, s.Delete(tp("a", 0)))
	expect("after a deletion", 0, 100*time.Millisecond)
	flushAfter("b", time.Hour.Milliseconds())
	expect("with a long flush.ms", 1, defaultPollInterval)
}

// A truncation writes the checkpoints only if the log's own entries are in the way.
func TestTruncationAboveCheckpointsWritesNone(t *testing.T) {
	fsys := vfstest.NewMem()
	s := loaded(t, fsys, "/a")
	defer stop(t, s)
	name, other := tp("t", 0), tp("other", 0)
	log, otherLog := mustCreate(t, s, name), mustCreate(t, s, other)
	fill(t, log, 2)
	must(t, log.Flusher.Checkpoint())
	saved := log.EndOffset()
	must(t, s.Directories[0].checkpoints.updateAll())
	fill(t, log, 1)
	fill(t, otherLog, 1)
	must(t, otherLog.Flusher.Checkpoint())

	must(t, log.TruncateTo(saved))
	if got := checkpoint(t, fsys, "/a", recoveryPoints); got[name] != saved || got[other] != 0 {
		t.Errorf("the recovery points are %v, want the file unchanged", got)
	}
	must(t, log.TruncateTo(0))
	if got := checkpoint(t, fsys, "/a", recoveryPoints); got[name] != 0 {
		t.Errorf("the recovery points are %v, want 0 for %v", got, name)
	}
}
