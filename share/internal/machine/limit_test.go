package machine

import (
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

func TestPauseStopsOnlyDeliveries(t *testing.T) {
	s := loaded(t, 3)
	s.fetch(1, 1)
	begun := s.acquirable(1, "")
	s.in.Rules.Paused = true
	s.acquire(begun, 0)
	s.fetch(1, 0)
	s.await("f", false)
	s.ack("a", 0, queue.Accept, "write from 1")
	s.writeDone(s.token, nil, "[a] <nil>")
	s.in.Rules.Paused = false
	s.do(s.Step, "wake f")
}

func TestChangeOfTheOrderLoadsAgainAfterTheLastWrite(t *testing.T) {
	s := loaded(t, 3)
	s.fetch(1, 1)
	s.ack("a", 0, queue.Accept, "write from 1")
	s.in.Rules.OrderByKey = true
	if a := s.acquirable(1, ""); len(a.Ranges) > 0 || !a.NeedsStep {
		t.Fatalf("the queue without an order offers %+v", a)
	}
	s.do(s.Step, "")
	s.writeDone(s.token, nil, "[a] <nil>, load")
	s.loadDone(nil, "")
	if a := s.acquirable(1, ""); !a.NeedsKeys {
		t.Fatalf("the queue with an order offers %+v", a)
	}
}

func TestFullCoordinatorStopsNewRecords(t *testing.T) {
	s := loaded(t, 3)
	s.fetch(2, 2)
	s.ack("a", 0, queue.Release, "write from 0")
	s.CoordinatorFull(true, s.in)
	s.writeDone(s.token, nil, "[a] <nil>")
	s.fetch(5, 1) // the released record
	s.acquirable(5, "limit coordinator")
	s.acquirable(5, "")
	if r, _ := s.Report(s.in); r.Limit != sharestatus.LimitCoordinator {
		t.Errorf("the report has the limit %q", r.Limit)
	}
	s.await("f", false)
	s.pass(RetryPause, "check")
	s.CoordinatorFull(false, s.in)
	s.checkDone(s.token, nil, "wake f")
	s.fetch(5, 1)
}

func TestMemoryLimitStopsTheReadingOfKeys(t *testing.T) {
	s := loading(t, 1_000_000)
	s.in.Rules.OrderByKey = true
	s.loadDone(nil, "")
	hashes := make([]uint64, queue.KeysPerRead)
	for i := range hashes {
		hashes[i] = 7
	}
	a := s.acquirable(1, "")
	s.AddKeys(&a, []queue.KeyRun{{Range: queue.Range{Last: queue.KeysPerRead - 1}, Hashes: hashes}}, s.in)
	s.fetch(1, 1)
	if a := s.acquirable(1, ""); !a.NeedsKeys || a.KeysFrom != queue.KeysPerRead || s.memory < 16*queue.KeysPerRead {
		t.Fatalf("with %d bytes, the queue offers %+v", s.memory, a)
	}
	s.in.MemoryExceeded = true
	if a := s.acquirable(1, "limit memory"); a.NeedsKeys {
		t.Fatal("the queue reads keys beyond its memory")
	}
	s.ack("a", 0, queue.Accept, "write from 1")
	s.writeDone(s.token, nil, "[a] <nil>")
	s.fetch(1, 1)
}
