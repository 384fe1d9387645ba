package storage

import (
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func TestFlushByTime(t *testing.T) {
	for _, ms := range []int64{2, 50, 3000} {
		synctest.Test(t, func(t *testing.T) {
			limit := time.Duration(ms) * time.Millisecond
			var mu sync.Mutex
			told := map[protocol.TopicPartition]int{}
			s := started(t, kafkaIntervals("/a"), vfstest.NewMem(), func(s *Store) {
				s.OnDurable(func(partitions []protocol.TopicPartition) {
					mu.Lock()
					defer mu.Unlock()
					told[partitions[0]]++
				})
			})
			defer stop(t, s)
			cfg := smallTopic()
			cfg.SegmentBytes, cfg.FlushMS = 1<<20, ms
			log, err := s.Create(tp("flushed", 0), protocol.TopicID{1}, cfg, true)
			if err != nil {
				t.Fatal(err)
			}
			other := mustCreate(t, s, tp("not", 0))
			for range 20 {
				fill(t, log, 1)
				fill(t, other, 1)
				time.Sleep(limit + time.Microsecond)
				synctest.Wait()
				if log.Flusher.SyncedOffset() != log.EndOffset() {
					t.Fatalf("after %v the log is synced to %d, want %d", limit, log.Flusher.SyncedOffset(), log.EndOffset())
				}
			}
			mu.Lock()
			defer mu.Unlock()
			if told[tp("flushed", 0)] < 20 || told[tp("not", 0)] != 0 {
				t.Errorf("syncs were reported %v times, want at least 20 for the log with flush.ms and none for the other", told)
			}
		})
	}
}

// A flush.ms that is set later takes effect at once.
func TestFlushByTimeSetLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := started(t, kafkaIntervals("/a"), vfstest.NewMem())
		defer stop(t, s)
		log := mustCreate(t, s, tp("t", 0))
		time.Sleep(time.Minute)
		cfg := smallTopic()
		cfg.FlushMS = 10
		s.SetTopicConfig("t", cfg)
		fill(t, log, 1)
		time.Sleep(20 * time.Millisecond)
		synctest.Wait()
		if log.Flusher.SyncedOffset() != log.EndOffset() {
			t.Errorf("the log is synced to %d, want %d", log.Flusher.SyncedOffset(), log.EndOffset())
		}
	})
}

// Otherwise the flusher would check all logs for each new one, which makes creating thousands
// slow.
func TestFlusherIsWokenOnlyForShortFlushMS(t *testing.T) {
	for _, c := range []struct {
		ms    int64
		force bool
	}{{math.MaxInt64, false}, {4000, false}, {3999, true}} {
		s := loaded(t, vfstest.NewMem(), "/a") // its flusher does not run yet
		cfg := smallTopic()
		cfg.FlushMS = c.ms
		woken := func(how string) {
			t.Helper()
			select {
			case <-s.Directories[0].flushRequest:
				if !c.force {
					t.Errorf("flush.ms=%d, %s: the flusher was woken", c.ms, how)
				}
			default:
				if c.force {
					t.Errorf("flush.ms=%d, %s: the flusher was not woken", c.ms, how)
				}
			}
		}
		if _, err := s.Create(tp("t", 0), protocol.TopicID{1}, cfg, true); err != nil {
			t.Fatal(err)
		}
		woken("created")
		s.SetTopicConfig("t", cfg)
		woken("configured")
		stop(t, s)
	}
}

// Sealed segments are synced in the background.
func TestRolledSegmentsAreSynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := started(t, kafkaIntervals("/a"), vfstest.NewMem())
		defer stop(t, s)
		log := mustCreate(t, s, tp("t", 0))
		synctest.Wait() // the flusher has seen the new log
		fill(t, log, 20)
		if log.Flusher.RecoveryPoint() != 0 {
			t.Fatalf("recovery point %d before the segment was synced, want 0", log.Flusher.RecoveryPoint())
		}
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if log.Flusher.RecoveryPoint() == 0 {
			t.Errorf("recovery point %d of %d after the sync, want more than 0", log.Flusher.RecoveryPoint(), log.EndOffset())
		}
	})
}

// Logs that have grown much are synced in the background, so that recovery has little to check.
func TestGrowingLogsAreCheckpointed(t *testing.T) {
	if testing.Short() {
		t.Skip("it writes 70 MB")
	}
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		s := started(t, kafkaIntervals("/a"), mem)
		defer stop(t, s)
		cfg := smallTopic()
		cfg.SegmentBytes = 1 << 30
		log, err := s.Create(tp("t", 0), protocol.TopicID{1}, cfg, true)
		if err != nil {
			t.Fatal(err)
		}
		big := func() {
			b := record.NewBuilder()
			b.Append(time.Now().UnixMilli(), nil, make([]byte, 1<<20))
			batch, err := b.Build()
			if err != nil {
				t.Fatal(err)
			}
			if _, err := log.AppendAsLeader(batch, 0, record.Client); err != nil {
				t.Fatal(err)
			}
		}
		for range 60 {
			big()
		}
		time.Sleep(5 * time.Minute)
		synctest.Wait()
		if log.Flusher.RecoveryPoint() != 0 {
			t.Errorf("recovery point %d after 60 MB, want 0", log.Flusher.RecoveryPoint())
		}
		for range 10 {
			big()
		}
		time.Sleep(3 * time.Minute)
		synctest.Wait()
		if got := checkpoint(t, mem, "/a", recoveryPoints); got[tp("t", 0)] != 70 {
			t.Errorf("recovery point %v after 70 MB, want 70", got)
		}
	})
}
