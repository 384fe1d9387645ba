package state

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"unsafe"

	"github.com/gracchus-mq/gracchus/protocol"
)

func idOf(n int64) ID { return IDOf(fmt.Append(nil, n)) }

// The table, the heap and the index of ids must agree with a map while they grow and shrink.
func TestRecordsAgreeWithAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	s, model := New(0), map[int64]Record{}
	var sources []int64
	for source := range int64(120_000) {
		if growing := source/30_000%2 == 0; len(sources) == 0 || (random.IntN(5) == 0) != growing {
			r := Record{Source: source, Location: source, Due: random.Int64N(500), ID: idOf(source), Size: 1, Stage: Waiting}
			s.Records.Add(r)
			model[source], sources = r, append(sources, source)
			continue
		}
		i := random.IntN(len(sources))
		want := model[sources[i]]
		slot, got, ok := s.Records.Find(want.ID)
		if !ok || got != want {
			t.Fatalf("found %+v, %v; want %+v", got, ok, want)
		}
		if random.IntN(8) == 0 {
			want.Due, want.Stage, want.Checks = random.Int64N(500), Undecided, 2
			s.Records.Update(slot, want)
			model[want.Source] = want
			continue
		}
		s.Records.Remove(slot)
		delete(model, want.Source)
		sources[i], sources = sources[len(sources)-1], sources[:len(sources)-1]
		if _, _, ok := s.Records.Find(want.ID); ok {
			t.Fatalf("%+v is still there", want)
		}
	}
	replayed := New(0)
	if err := replayed.Replay(s.TakeOperations()); err != nil {
		t.Fatal(err)
	}
	replayed.Index()
	want := slices.SortedFunc(maps.Values(model), func(a, b Record) int { return cmp.Or(cmp.Compare(a.Due, b.Due), cmp.Compare(a.Source, b.Source)) })
	for _, s := range []*State{s, replayed} {
		if got := s.Records.First(20); !slices.Equal(got, want[:20]) {
			t.Errorf("the first records are %v, want %v", got, want[:20])
		}
		for _, w := range want {
			slot, got, _ := s.Records.Next()
			if got != w {
				t.Fatalf("the next record is %+v, want %+v", got, w)
			}
			s.Records.Remove(slot)
		}
		if all, unanswered := s.Records.Undecided(); s.Records.Len() != 0 || all != 0 || unanswered != 0 || s.Usage.Below(1) != 0 {
			t.Errorf("%d records, %d undecided, %d unanswered and %d payloads are left", s.Records.Len(), all, unanswered, s.Usage.Below(1))
		}
	}
}

func liveBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestMemoryOfARecord(t *testing.T) {
	if size := unsafe.Sizeof(Queued{}); size != QueuedBytes {
		t.Errorf("a queued record has %d bytes", size)
	}
	const n = 205_000 // the index of ids has just doubled
	before, s := liveBytes(), New(0)
	for i := range int64(n) {
		s.Records.Add(Record{Source: i, Location: i, Due: i, ID: idOf(i), Stage: Waiting})
		s.TakeOperations()
	}
	if each := float64(liveBytes()-before) / n; each > RecordBytes {
		t.Errorf("a record takes %.1f bytes", each)
	}
	for slot := range s.Records.From(0) {
		s.Records.Remove(slot)
		s.TakeOperations()
	}
	if left := liveBytes() - before; left > n {
		t.Errorf("an empty state keeps %d bytes", left)
	}
	runtime.KeepAlive(s)
}

func TestHistoryKeepsTheLatestDecisions(t *testing.T) {
	s := New(0)
	s.History.Remember(idOf(-1), WasExpired)
	s.History.Remember(idOf(-2), WasCommitted)
	s.History.Remember(idOf(-2), WasCommitted|WasCancelled)
	for i := range int64(historySize - 1) {
		s.History.Remember(idOf(i), WasRolledBack)
	}
	restored := New(0)
	for part := range s.CheckpointHead(1000) {
		if err := restored.Replay(part); err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range []*State{s, restored} {
		if a, b := s.History.Outcome(idOf(-1)), s.History.Outcome(idOf(-2)); a != 0 || b != WasCommitted|WasCancelled {
			t.Errorf("the outcomes are %d and %d", a, b)
		}
		if s.History.Remember(idOf(-3), WasExpired); s.History.Outcome(idOf(-2)) != 0 || s.History.Outcome(idOf(0)) != WasRolledBack {
			t.Error("the history has not forgotten its oldest decision, or more than that")
		}
	}
}

// everyOperation returns one operation of each type.
func everyOperation() []byte {
	s, target := New(0), protocol.TopicPartition{Topic: "t", Partition: 2}
	s.Queues.NameNumber("old")
	s.Queues.ForgetNames()
	s.Records.Remove(s.Records.Add(Record{Source: 1, Location: 1, Due: 2, Size: 3, Stage: Waiting}))
	s.Records.Move(s.Records.Add(Record{Source: 4, Location: 4, Due: 5, ID: idOf(1), Size: 6, Checks: 7, Stage: Undecided}), 8)
	s.History.Remember(idOf(2), WasCommitted)
	s.Queues.Push(target, NewQueued(9, 10, Routed, 0))
	s.Queues.Push(target, NewQueued(11, 12, TooLarge, 1))
	s.Queues.Pop(s.Queues.Get(target), 1)
	s.Queues.SetOpenBatch(s.Queues.Get(target), Batch{ProducerID: 13, Epoch: 14, Sequence: 15, Count: 1})
	s.Queues.Move(s.Queues.Get(target), 0, 16)
	s.Position = 17
	return s.TakeOperations()
}

// These bytes are in users' logs. A change needs a new version of the control records.
func TestStoredFormat(t *testing.T) {
	const want = "06066f6c640702000200040606000300020008000a0ce201026b86b273ff34fce19d6b804e0400100502d4735e3a265e16eee03f59710602740802041214000802041618300a0204020902041a1c1e020b020400200122"
	if got := fmt.Sprintf("%x", everyOperation()); got != want {
		t.Errorf("the operations are\n%s, want\n%s", got, want)
	}
}

func TestCutOffOperationsAreRefused(t *testing.T) {
	ops, refused := everyOperation(), 0
	for end := range ops {
		if err := New(0).Replay(ops[:end]); errors.Is(err, ErrMalformed) {
			refused++
		}
	}
	if whole := 14; refused != len(ops)-whole { // a cut between two operations is valid
		t.Errorf("%d of %d cuts are refused", refused, len(ops))
	}
}

// A stored log may set the bounds of an empty window in a step, so that the numbers of its ids begin at 1.
func TestStoredBoundsOfAnEmptyWindow(t *testing.T) {
	id := DedupIDOf([]byte("a"))
	var stored encoder
	stored.op(opSetWindowBounds, 1, 1)
	stored.addDedupID(1, windowEntry{id: id, timeMS: 5})
	s := New(0)
	if err := s.Replay(stored.take()); err != nil {
		t.Fatal(err)
	}
	if err := s.Window.Index(); err != nil {
		t.Fatal(err)
	}
	if !s.Window.Has(id, 0, 10) {
		t.Error("the window lacks the id")
	}
}
