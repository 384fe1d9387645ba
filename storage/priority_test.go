package storage

import (
	"math"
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

// oneSegment returns a log that does not roll.
func oneSegment(t *testing.T, s *Store, topic string) *commitlog.Log {
	log, cfg := mustCreate(t, s, tp(topic, 0)), smallTopic()
	cfg.SegmentBytes, cfg.SegmentIndexBytes = 1<<30, 1<<20
	log.SetConfig(cfg)
	return log
}

func appendWith(t *testing.T, log *commitlog.Log, p commitlog.Priority, bytes int) error {
	b := record.NewBuilder()
	b.Append(time.Now().UnixMilli(), nil, make([]byte, bytes))
	batch, err := b.Build()
	must(t, err)
	_, err = log.WithPriority(p).AppendAsLeader(batch, 0, record.Client)
	if err != nil && !vfs.IsNoSpace(err) {
		t.Fatal(err)
	}
	return err
}

// useUp appends until the disk refuses, and returns the bytes that it has taken.
func useUp(t *testing.T, log *commitlog.Log, p commitlog.Priority) int64 {
	before := log.Size()
	for appendWith(t, log, p, 10_000) == nil {
	}
	return log.Size() - before
}

func TestEachPriorityLeavesRoomToTheHigherOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, j, cfg := vfstest.NewMem(), &logLines{}, reserving("/a")
		cfg.ReserveBytes = 4 << 20
		s := startedWith(t, cfg, mem, j)
		defer stop(t, s)
		log := oneSegment(t, s, "t")
		mem.SetCapacity(mem.Used() + 100<<10)
		useUp(t, log, commitlog.Ordinary)
		if err := appendWith(t, log, commitlog.Draining, 2<<20); err == nil || reserveSize(t, mem, "/a") != 4<<20 {
			t.Errorf("a batch that cannot fit: error %v, and the reserve has %d bytes", err, reserveSize(t, mem, "/a"))
		}
		left := map[commitlog.Priority]int64{
			commitlog.Draining: 3 << 20, commitlog.GroupState: 2 << 20, commitlog.Unblocking: 1 << 20, commitlog.RemoteMetadata: 512 << 10,
		}
		for p := commitlog.Draining; p <= commitlog.RemoteMetadata; p++ {
			got := useUp(t, log, p)
			useUp(t, log, p)
			if size, lines := reserveSize(t, mem, "/a"), j.count(priorityLimits[p].workName+" wait"); got < 500<<10 || size != left[p] || lines != 1 {
				t.Errorf("priority %d has got %d bytes, has left %d of the reserve, and has %d lines in the log", p, got, size, lines)
			}
		}

		// This is too little to end the full state. The lower priorities leave a part of it, too.
		mem.SetCapacity(mem.Used() + 1280<<10)
		time.Sleep(2 * fullCheckInterval)
		for p := commitlog.Ordinary; p <= commitlog.RemoteMetadata; p++ {
			if got := useUp(t, log, p); p == commitlog.Ordinary && got > 0 || p != commitlog.Ordinary && got < 200<<10 {
				t.Errorf("with some room, priority %d has got %d bytes", p, got)
			}
		}
	})
}

// All records are in the active segment, and the next regular check of retention is minutes away.
func TestDeletedRecordsLeaveAFullDiskSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		s := started(t, reserving("/a"), mem)
		defer stop(t, s)
		log := oneSegment(t, s, "t")
		mem.SetCapacity(mem.Used() + 3<<20)
		useUp(t, log, commitlog.Ordinary)
		time.Sleep(time.Minute)
		must(t, log.Retention.AdvanceStartOffset(log.AdvanceHighWatermark(log.EndOffset())))
		time.Sleep(fullRetentionInterval + 2*fullCheckInterval)
		if err := appendOne(log); err != nil {
			t.Errorf("append after the deletion: %v", err)
		}
	})
}

func TestCompactionEmptiesAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, cfg, topic := vfstest.NewMem(), reserving("/a"), compactedTopic()
		cfg.Compaction = func() config.Cleaner {
			return config.Cleaner{Enable: true, Threads: 1, DedupeBytes: 1 << 20, DedupeLoadFactor: 0.9, IOBytes: 1 << 19, BytesPerSecond: math.MaxFloat64, Backoff: 15 * time.Second}
		}
		s := started(t, cfg, mem)
		defer stop(t, s)
		topic.SegmentBytes = 3 << 20
		log, err := s.Create(tp("t", 0), protocol.TopicID{1}, topic, true)
		must(t, err)
		synctest.Wait()
		for i := range 32 { // the first segment keeps 300 kB, which is more than a step of the reserve
			b := record.NewBuilder()
			b.Append(time.Now().UnixMilli(), []byte{byte(i % 3)}, make([]byte, 100_000))
			batch, err := b.Build()
			must(t, err)
			_, err = log.AppendAsLeader(batch, 0, record.Client)
			must(t, err)
		}
		log.AdvanceHighWatermark(log.EndOffset())
		mem.SetCapacity(mem.Used())
		other := oneSegment(t, s, "other")
		useUp(t, other, commitlog.Ordinary)
		time.Sleep(time.Minute)
		if err := appendOne(other); err != nil {
			t.Errorf("the compacted log has %d bytes, and an append fails: %v", log.Size(), err)
		}
	})
}

func TestCreationIsRetriedBeforeTheReserveIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, retries := vfstest.NewMem(), make(chan struct{}, 10)
		mem.SetCapacity(200 << 10)
		s := started(t, reserving("/a"), mem, func(s *Store) { s.Placement.OnSpaceAvailable(func() { retries <- struct{}{} }) })
		defer stop(t, s)
		mem.SetCapacity(mem.Used())
		if _, err := s.Create(tp("t", 0), protocol.TopicID{1}, smallTopic(), true); !vfs.IsNoSpace(err) {
			t.Fatalf("create a partition without space: %v", err)
		}
		time.Sleep(time.Minute)
		before := len(retries)
		mem.SetCapacity(mem.Used() + 2<<20)
		time.Sleep(time.Minute)
		if before != 0 || len(retries) != 1 {
			t.Errorf("%d retries without room, and %d with some; want 0 and 1", before, len(retries))
		}
	})
}
