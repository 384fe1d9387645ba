package storage

import (
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// Deleted records stay deleted once SaveStartOffsets has returned, even if nothing in the log
// is durable yet.
func TestSavedStartOffsetOutlivesACrash(t *testing.T) {
	mem := vfstest.NewMem()
	s := loaded(t, mem, "/a")
	defer stop(t, s)
	log := mustCreate(t, s, tp("t", 0))
	fill(t, log, 5)
	log.AdvanceHighWatermark(10)
	if err := log.Retention.AdvanceStartOffset(3); err != nil {
		t.Fatal(err)
	}
	if errs := s.SaveStartOffsets([]protocol.TopicPartition{tp("t", 0), tp("elsewhere", 0)}); errs[0] != nil || errs[1] != nil {
		t.Fatal(errs)
	}
	check := func(what string, after *vfstest.Mem, leastEnd int64) {
		t.Helper()
		again := loaded(t, after, "/a")
		defer stop(t, again)
		if log, ok := again.Log(tp("t", 0)); ok && (log.StartOffset() != 3 || log.EndOffset() < leastEnd) || !ok && leastEnd > 3 {
			t.Errorf("%s: the log has offsets %d to %d, want 3 to at least %d", what, log.StartOffset(), log.EndOffset(), leastEnd)
		}
	}
	check("after a kill", mem.Kill(), 10)
	for seed := range uint64(20) {
		check("after a power loss", mem.Crash(rand.New(rand.NewPCG(seed, 0))), 3)
	}
}

// The file is written only a few times, however many partitions and concurrent requests there
// are.
func TestStartOffsetsShareAWrite(t *testing.T) {
	const partitions, requests = 200, 40
	var writes atomic.Int64
	begun, goOn := make(chan struct{}), make(chan struct{})
	faults := vfstest.NewFaults(vfstest.NewMem())
	s := loaded(t, faults, "/a")
	defer stop(t, s)
	var all []protocol.TopicPartition
	advance := func(to int64) {
		for _, name := range all {
			log, _ := s.Log(name)
			if err := log.Retention.AdvanceStartOffset(to); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i := range int32(partitions) {
		all = append(all, tp("t", i))
		log := mustCreate(t, s, all[i])
		fill(t, log, 3)
		log.AdvanceHighWatermark(6)
	}
	faults.Inject(func(c vfstest.Call) error {
		if c.Op == vfstest.OpRename && c.Name == "/a/"+logStartFile+".tmp" {
			if writes.Add(1) == 2 {
				close(begun)
				<-goOn
			}
		}
		return nil
	})
	advance(1)
	if errs := s.SaveStartOffsets(all); errors.Join(errs...) != nil || writes.Load() != 1 {
		t.Errorf("%d writes for %d partitions, error %v; want 1", writes.Load(), partitions, errors.Join(errs...))
	}
	advance(2)
	var group sync.WaitGroup
	save := func(i int) {
		group.Go(func() {
			if err := s.SaveStartOffsets(all[i : i+1])[0]; err != nil {
				t.Error(err)
			}
		})
	}
	save(0)
	<-begun
	advance(3) // too late for the write that has begun
	for i := range requests {
		save(i)
	}
	close(goOn)
	group.Wait()
	if writes.Load() != 3 {
		t.Errorf("%d writes, want one, and one for all requests during another", writes.Load())
	}
	faults.Inject(func(c vfstest.Call) error {
		if c.Op == vfstest.OpRename {
			return vfstest.ErrInjected
		}
		return nil
	})
	advance(4)
	if err := s.SaveStartOffsets(all[:1])[0]; !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("a write that fails: error %v, want KafkaStorageError", err)
	}
}
