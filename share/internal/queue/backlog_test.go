package queue

import (
	"math"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/randomwalk"
	"github.com/gracchus-mq/gracchus/share/state"
)

func TestBacklogWalks(t *testing.T) {
	randomwalk.Run(t, 10, func(t *testing.T, w *randomwalk.Walk) {
		var b backlog
		var dues [8000]time.Duration // 0: the backlog lacks the offset
		now := time.Duration(0)
		forget := func(e entry) {
			for offset := e.first; offset <= e.last(); offset++ {
				if dues[offset] != e.due {
					t.Fatalf("offset %d is due at %d, not %d", offset, dues[offset], e.due)
				}
				dues[offset] = 0
			}
		}
		add := func() {
			for range 100 {
				e := entry{first: w.Rand.Int64N(int64(len(dues)) - 3), due: now + 1 + time.Duration(w.Rand.IntN(1000)), length: 1 + w.Rand.Int32N(3)}
				if place := dues[e.first : e.last()+1]; slices.Max(place) == 0 {
					copy(place, slices.Repeat([]time.Duration{e.due}, len(place)))
					b.add(e)
				}
			}
		}
		take := func() {
			now += time.Duration(w.Rand.IntN(100))
			due, _ := b.due(now)
			before, n := b.records, w.Rand.Int64N(300)
			if b.takeDue(now, n, forget); before-b.records != min(n, due) {
				t.Fatalf("it has taken %d of %d due records, want %d", before-b.records, due, n)
			}
		}
		w.Repeat(200, func() {
			w.Take(
				randomwalk.Step(10, "add", add),
				randomwalk.Step(8, "take", take),
				randomwalk.Step(1, "drop", func() { b.dropBelow(w.Rand.Int64N(2000), forget) }),
			)
			var records, due, bytes int64
			first, nextDue := int64(math.MaxInt64), Never
			for offset, at := range dues {
				if at != 0 {
					records++
					first, nextDue = min(first, int64(offset)), min(nextDue, at)
				}
				if at != 0 && at <= now {
					due++
				}
			}
			for _, c := range b.chunks {
				bytes += c.bytes()
			}
			gotDue, _ := b.due(now)
			if b.records != records || gotDue != due || b.first() != first || b.nextDue() != nextDue || b.bytes != bytes {
				t.Fatalf("the backlog has %d records from %d, and %d are due from %d; want %d, %d, %d, %d", b.records, b.first(), gotDue, b.nextDue(), records, first, due, nextDue)
			}
		})
	})
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestOutageHoldsUpNoHealthyRecord(t *testing.T) {
	const records, failed = 1_000_000, 100_000
	s := newScript(t, records)
	s.rules.Backoff = []time.Duration{10 * time.Minute}
	types := slices.Repeat([]byte{Release, Accept, Accept, Accept, Accept, Accept, Accept, Accept, Accept, Accept}, 10)
	before := liveHeap()
	for first := int64(0); first < records; first += 100 {
		if got := s.acquire(1, 100); len(got) != 1 || got[0].First != first {
			t.Fatalf("the fetch at %d has got %v", first, got)
		}
		s.ack(1, first, first+99, types...)
	}
	s.want(0, Counts{Waiting: failed})
	if heap := liveHeap() - before; heap > 32*failed || s.Bytes() < heap*8/10 {
		t.Errorf("%d waiting records take %d bytes, and the queue counts %d", failed, heap, s.Bytes())
	}

	s.pass(10*time.Minute - 1)
	s.want(0, Counts{Waiting: failed})
	s.pass(30 * time.Second)
	if n := s.Counts().Available; n < failed*45/100 || n > failed*55/100 {
		t.Errorf("%d records are due after half of the jitter", n)
	}
	s.pass(30 * time.Second)
	s.want(0, Counts{Available: failed})
	for range 4 {
		s.acquire(1, 500)
	}
	s.fetch(2, 1, "") // retries need locks, too
	s.want(0, Counts{Available: failed - 2000, Acquired: 2000})
}

func TestNewLeaderKeepsDueTimes(t *testing.T) {
	s := newScript(t, 50)
	s.rules.Backoff = []time.Duration{time.Hour}
	s.fetch(1, 50, "0-49×1")
	if err := s.mark(1, 0, 49, Release); err != nil {
		t.Fatal(err)
	}
	_, batches := s.write(true)
	all := func(JobState) bool { return true }
	want := s.Jobs(0, 50, 50, all)

	const later = 20 * time.Minute // the next leader has started then
	s.Queue = New(state.State{Batches: batches}, &s.rules, time.Minute, func() time.Time { return origin().Add(later) })
	got := s.Jobs(0, 50, 50, all)
	for i := range got {
		got[i].Due += later
	}
	if len(batches) != 1 || !slices.Equal(got, want) || want[1].Due == want[2].Due {
		t.Errorf("after the write of %v, the jobs are\n%v, want\n%v", batches, got, want)
	}
}

func TestWaitingRecordsAreNoLocks(t *testing.T) {
	s := newScript(t, 1000)
	s.rules.Backoff, s.rules.MaxRecordLocks = []time.Duration{time.Hour}, 100
	s.fetch(1, 500, "0-99×1")
	s.ack(1, 0, 99, Release)
	if limit := s.Limit(&s.rules); limit != "" {
		t.Errorf("the limit is %q", limit)
	}
	s.fetch(1, 500, "100-199×1")
}
