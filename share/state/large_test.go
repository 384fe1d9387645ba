package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/internal/testkit/isolate"
	"github.com/gracchus-mq/gracchus/internal/testkit/pools"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

const someTimeMS = 1_800_000_000_000

// shrink makes states of a few batches large.
func (l *limits) shrink() *limits {
	l.packAbove, l.splitAbove = 2, 3
	l.batchesPerPart = 2
	l.firstPageBytes, l.pageBytes = 3, 8
	return l
}

func (l *lab) shrinkLimits() {
	for _, c := range l.clients {
		c.local.limits.shrink()
	}
}

func randomBatch(random *rand.Rand, start, span int64) Batch {
	b := Batch{First: start + random.Int64N(span), Count: int16(random.IntN(5))}
	b.Last = b.First + random.Int64N(3)/2
	switch b.State = []DeliveryState{Available, Available, Archiving, Acknowledged}[random.IntN(4)]; b.State {
	case Available:
		b.DueMS = random.Int64N(2) * (someTimeMS + random.Int64N(3)*100_000)
	case Archiving:
		b.Cause = Cause(random.IntN(3))
	default:
		b.Count = 1 // so that it does not matter whether final batches are joined
	}
	return b
}

// everyTenth returns the batches of n waiting records, beginning with number from.
func everyTenth(from, n int64) (batches []Batch) {
	for i := from; i < from+n; i++ {
		batches = append(batches, Batch{First: 10 * i, Last: 10 * i, Count: 1, DueMS: someTimeMS + i*7919%600_000}, accepted(10*i+1, 10*i+9))
	}
	return batches
}

func TestPackedListAgreesWithThePlainOne(t *testing.T) {
	race.SkipSequential(t)
	for seed := range uint64(4) {
		random := rand.New(rand.NewPCG(seed, 0))
		plain, packed := batchList{}, batchList{packed: &packedList{}}
		start, span := int64(0), int64(100)<<(3*seed)
		for step := range 40_000 {
			b := randomBatch(random, start, span)
			if random.IntN(3000) == 0 {
				b.Last += span / 4
			}
			plain.put(b)
			packed.put(b)
			if random.IntN(200) == 0 {
				start += random.Int64N(span / 50)
				plain.dropBelow(start)
				packed.dropBelow(start)
			}
			if plain.tally != packed.tally || plain.end() != packed.end() ||
				step%1000 == 0 && !slices.Equal(slices.Collect(plain.from(b.Last)), slices.Collect(packed.from(b.Last))) {
				t.Fatalf("seed %d, step %d: the lists differ after %+v", seed, step, b)
			}
		}
		if packed.dropBelow(1 << 40); packed.count != 0 || packed.bytes() != 0 {
			t.Errorf("seed %d: an empty list has %d batches in %d bytes", seed, packed.count, packed.bytes())
		}
	}
}

// journal drives one state machine, and keeps its records.
type journal struct {
	m       *machine
	records []coordinator.Record
}

func newJournal(l *limits) *journal {
	j := &journal{m: newMachine(keyOf(0), l)}
	j.m.SetRoom(coordinator.Usage{Bytes: 1 << 40, Requests: 100})
	j.send(OpInitialize, Update{StateEpoch: 1})
	j.finish(true, nil)
	return j
}

func (j *journal) send(op Op, u Update) {
	j.m.handle(time.Time{}, &Request{Op: op, Update: u}, &effects{})
}

// finish ends the write that is under way.
func (j *journal) finish(inLog bool, err error) {
	w, base := j.m.pending, int64(len(j.records))
	add := func(recordType int16, value []byte) {
		j.records = append(j.records, coordinator.Record{Key: appendKey(nil, recordType, w.key), Value: value, BatchOffset: base})
	}
	if inLog && (w.tombstone || w.snapshot != nil) {
		add(snapshotRecord, w.snapshot)
	}
	if inLog && w.hasUpdate {
		add(updateRecord, appendUpdate(nil, w.snapshotEpoch, w.update, w.part))
	}
	j.m.Written(time.Time{}, w, base, err, &effects{})
}

func (j *journal) load(t testing.TB, from int64) *machine {
	l := newLoader(j.m.limits)
	for _, r := range j.records[from:] {
		if err := l.Add(r); err != nil {
			t.Fatal(err)
		}
	}
	return l.Finish(time.Time{})[keyOf(0).String()]
}

// After each record, a load builds the state that is in memory, wherever the log may have been cut.
func TestLoadAfterEachPart(t *testing.T) {
	race.SkipSequential(t)
	random := rand.New(rand.NewPCG(1, 0))
	j := newJournal(limitsOf(Config{}).shrink())
	cut, snapshots := int64(0), 0
	for step := range int64(2000) {
		if len(j.m.waiting) == 0 {
			j.send(OpWrite, Update{1, 1, step / 10, []Batch{randomBatch(random, step/10, 60)}})
		}
		if j.m.pending.part != noPart && random.IntN(10) == 0 {
			j.finish(random.IntN(2) == 0, kerr.RequestTimedOut)
			j.m.unfinishedSnapshot.retryAt = time.Time{}
		} else if j.finish(true, nil); j.m.pending != nil && j.m.pending.part == lastPart {
			snapshots++
		}
		cut += random.Int64N(j.m.snapshotOffset-cut+1) / 4
		for _, from := range []int64{cut, j.m.snapshotOffset} {
			got := j.load(t, from)
			if got.startOffset != j.m.startOffset || !slices.Equal(slices.Collect(got.batches.all()), slices.Collect(j.m.batches.all())) {
				t.Fatalf("step %d: a load from %d builds another state", step, from)
			}
			if again := j.load(t, got.snapshotOffset); got.snapshotOffset >= j.m.snapshotOffset && again.batches.tally != j.m.batches.tally {
				t.Fatalf("step %d: the next coordinator would cut the log at %d", step, got.snapshotOffset)
			}
		}
	}
	if snapshots < 10 {
		t.Errorf("only %d snapshots had parts", snapshots)
	}
}

func TestFailedDeletionOfALargeStateIsRepeated(t *testing.T) {
	j := newJournal(limitsOf(Config{Settings: Settings{UpdatesPerSnapshot: 500}}).shrink())
	j.send(OpWrite, Update{1, 1, 0, everyTenth(0, 10)})
	j.finish(true, nil)
	j.send(OpDelete, Update{})
	j.finish(true, kerr.RequestTimedOut)
	j.send(OpWrite, Update{1, 1, 0, everyTenth(10, 1)})
	if j.finish(true, nil); j.m.exists || j.load(t, 0) != nil {
		t.Error("a write has succeeded that a load does not find")
	}
}

func check(c *Client) (full bool) {
	_ = wait(func(done func(error)) { c.Check(keyOf(0), 1, 1, func(f bool, err error) { full = f; done(err) }) })
	return full
}

func TestLargeStateIsReadAndDrained(t *testing.T) {
	race.Skip(t, "the race detector makes it slow, and checks the same code in TestWalkWithLargeStates")
	onBoth(t, func(l *lab, c *Client) {
		l.open(c, keyOf(1)) // an idle state must not keep the log
		l.open(c, keyOf(0))
		want := append(everyTenth(0, 50_000), Batch{First: 600_000, Last: 600_000, State: Archiving, Count: 5, Cause: LockExpired})
		for range 2 {
			for batches := range slices.Chunk(want, 10_000) {
				l.write(c, keyOf(0), 0, batches...)
			}
		}
		time.Sleep(5 * time.Second)
		if start, _ := l.bounds(); start < 10 {
			t.Errorf("the log starts at %d after a snapshot", start)
		}
		l.failOver()
		l.failOver()
		s, err := read(c, keyOf(0), 1)
		if l.is("read", err, nil); !slices.Equal(slices.Collect(s.All()), want) || check(c) {
			t.Fatal("the state has changed, or is full")
		}

		l.clients[0].local.limits.maxBatches = 40_000
		if !check(c) {
			t.Error("the state is not full above the size limit")
		}
		l.is("new records", <-beginWrite(c, keyOf(0), NoOffset, accepted(700_000, 700_000)), kerr.CoordinatorNotAvailable)
		l.write(c, keyOf(0), NoOffset, accepted(10, 599_999))
		synctest.Wait()
		l.expect(c, keyOf(0), "0: 0-0/0×1 1-599999/2×1 600000-600000/3×5")
	})
}

func TestSmallStateKeepsDueTimesAndCauses(t *testing.T) {
	onBoth(t, func(l *lab, c *Client) {
		l.open(c, keyOf(0))
		want := []Batch{{0, 0, Available, 1, 0, someTimeMS}, {1, 1, Available, 1, 0, someTimeMS - 1}, accepted(2, 2), {3, 3, Archiving, 1, Rejected, 0}, {4, 4, Archiving, 1, TTLExpired, 0}}
		l.write(c, keyOf(0), 0, want...)
		l.failOver()
		l.failOver()
		if s, err := read(c, keyOf(0), 1); err != nil || !slices.Equal(s.Batches, want) {
			t.Errorf("read %+v, error %v", s.Batches, err)
		}
	})
}

func TestMemoryOfALargeState(t *testing.T) {
	race.SkipSequential(t)
	if isolate.Rerun(t) {
		return
	}
	const waiting = 300_000
	m, before := newMachine(keyOf(0), limitsOf(Config{})), pools.LiveHeap()
	for i := int64(0); i < waiting; i += 5000 {
		m.applyLoggedUpdate(Update{Batches: everyTenth(i, 5000)})
	}
	took, counted := int(pools.LiveHeap()-before), m.Usage().Bytes
	t.Logf("%d waiting records take %d bytes, and %d are counted", waiting, took, counted)
	if took > 16*waiting || counted < took*9/10 || counted > took*11/10 {
		t.Fail()
	}
}

// The log has a state, and then a change of each waiting record in random order.
func BenchmarkLoad(b *testing.B) {
	for _, waiting := range []int64{1_000_000, 10_000_000} {
		b.Run(fmt.Sprint("waiting=", waiting), func(b *testing.B) {
			j := newJournal(limitsOf(Config{}))
			add := func(batches []Batch) {
				j.records = append(j.records, coordinator.Record{Key: appendKey(nil, updateRecord, keyOf(0)), Value: appendUpdate(nil, 0, Update{Batches: batches}, noPart)})
			}
			for i := int64(0); i < waiting; i += 5000 {
				add(everyTenth(i, 5000))
			}
			for numbers := range slices.Chunk(rand.Perm(int(waiting)), 100) {
				var batches []Batch
				for _, i := range numbers {
					batches = append(batches, Batch{First: 10 * int64(i), Last: 10 * int64(i), Count: 2, DueMS: someTimeMS + 3_600_000})
				}
				add(batches)
			}
			for b.Loop() {
				b.ReportMetric(float64(j.load(b, 0).Usage().Bytes)/float64(waiting), "B/record")
			}
		})
	}
}

func TestLeaderLearnsThatMemoryIsShort(t *testing.T) {
	for id := range 2 {
		bubble(t, func(l *lab) {
			c, n := l.clients[id], int64(0)
			l.open(c, keyOf(0))
			for ; !check(c); n += 50 {
				l.write(c, keyOf(0), 0, everyTenth(n, 50)...)
			}
			for <-beginWrite(c, keyOf(0), 0, everyTenth(n, 50)...) == nil { // records that were in flight
				n += 50
			}
			if used := l.clients[0].local.states.Usage().Bytes; used < 190_000 || used > 200_000 {
				t.Errorf("the state takes %d bytes", used)
			}
			l.write(c, keyOf(0), 0, append(everyTenth(n, 100), accepted(10, 10))...)
			l.write(c, keyOf(0), 0, accepted(20, 10*n))
			if check(c) {
				t.Error("the state is still full")
			}
		}, func(s *Settings) { s.MemoryBytes = 200_000 })
	}
}

func TestReadWithoutPagesIsBounded(t *testing.T) {
	m, all := newMachine(keyOf(0), limitsOf(Config{})), everyTenth(0, 50_000)
	m.applyLoggedUpdate(Update{Batches: all})
	var fx effects
	if m.respond(&Request{Op: OpRead}, &fx); !slices.Equal(fx.Actions[0].result.Batches, all[:80_000]) {
		t.Error("the reader has got other batches")
	}
}

func TestReadBeginsAgainIfTheStateChanges(t *testing.T) {
	for name, change := range map[string]Request{
		"late write":  {Op: OpWrite, Update: Update{1, 1, 55, nil}},
		"replacement": {Op: OpInitialize, Update: Update{StateEpoch: 1}},
	} {
		bubble(t, func(l *lab) {
			l.shrinkLimits()
			c := l.clients[0]
			l.open(c, keyOf(0))
			l.write(c, keyOf(0), 0, everyTenth(0, 10)...)
			l.log.Hold(true)
			var got State
			result := begin(func(done func(error)) { c.Read(keyOf(0), 1, func(s State, err error) { got = s; done(err) }) })
			synctest.Wait()
			change.Key, change.Respond = keyOf(0), func(Result) {}
			c.Serve(&change)
			l.log.Acknowledge(nil, false)
			l.is("read", <-result, nil)
			want, _ := read(c, keyOf(0), 1)
			if got.StartOffset != want.StartOffset || !slices.Equal(slices.Collect(got.All()), slices.Collect(want.All())) {
				t.Errorf("%s: read %v", name, slices.Collect(got.All()))
			}
		})
	}
}

func TestDescribeDueTimesAndCauses(t *testing.T) {
	u := Update{Batches: []Batch{{0, 0, Available, 1, 0, 1234}, {1, 1, Archiving, 1, TTLExpired, 0}, accepted(2, 2)}}
	_, value, err := DescribeRecord(appendKey(nil, updateRecord, keyOf(0)), appendUpdate(nil, 0, u, lastPart))
	const want = `last [{0 0 available 1 1234 } {1 1 archiving 1 0 ttl-expired} {2 2 acknowledged 1 0 }]`
	if got := fmt.Sprintf("%v %v", value["part"], value["batches"]); err != nil || got != want {
		t.Errorf("described as %s, error %v", got, err)
	}
}

func FuzzTaggedFields(f *testing.F) {
	var list batchList
	for _, b := range everyTenth(0, 3) {
		list.put(b)
	}
	field := list.pageFrom(0, 100).encode()
	for n := range len(field) + 1 {
		f.Add(field[:n])
	}
	var ofKafka batchList
	for _, r := range kafkaRecords(f) {
		if r.Value == nil {
			continue
		}
		recordType, _, keyErr := parseKey(r.Key)
		_, batches, err := parseValue(recordType, r.Value)
		if keyErr != nil || err != nil {
			f.Fatal(keyErr, err)
		}
		for _, b := range batches {
			ofKafka.put(b)
			f.Add(ofKafka.pageFrom(0, 100).encode())
		}
	}
	f.Fuzz(func(t *testing.T, field []byte) {
		parseDetails(field, make([]Batch, 3))
		p, _ := parsePage(field)
		next := int64(0)
		for b := range (State{pages: []page{p}}).All() {
			if !b.valid() || b.First < next {
				t.Fatalf("the page has %+v", b)
			}
			next = b.Last + 1
		}
	})
}
