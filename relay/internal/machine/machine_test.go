package machine

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
)

func TestForward(t *testing.T) {
	w := newWorld(t)
	w.produce(plain("", "first"))
	w.append(w.batch(record.NewBuilder().SetCodec(record.Zstd, record.DefaultLevel), plain("k", "v",
		"trace=1", "relay.id=x", "relay.delay.ms=5", "relay.key=a.b", "relay.source=forged", "relay.error=forged", "relay.check=9", "relay.target=forged", "trace=2")))
	w.pass(10)
	got := w.topics["out"].forwarded[1]
	if want := []string{"trace=1", "relay.id=x", "relay.key=a.b", "trace=2", "relay.source=in:7:1"}; !slices.Equal(got.headers, want) {
		t.Errorf("the headers are %q, want %q", got.headers, want)
	}
	if got.key != "k" || got.value != "v" || got.timestamp != beginMS+6 || got.codec != record.Zstd {
		t.Errorf("the forwarded record is %+v", got)
	}
}

func TestRoutes(t *testing.T) {
	w := newWorld(t, "route.out=order.#", "route.eu=order.*.eu | region:eu")
	w.topics["eu"], w.topics["rest"] = &topic{partitions: 1}, &topic{partitions: 1}
	w.produce(plain("order.paid.eu", "a"), plain("x", "b", "relay.key=order"), plain("order", "c", "relay.key=x", "region=eu"), plain("x", "d"))
	w.settle()
	w.set("alternate.topic=rest")
	w.produce(plain("x", "e"))
	w.settle()
	w.want("out", "a", "b")
	w.want("eu", "a", "c")
	w.want("rest", "e")
	w.want("failed", "d unrouted")
	w.wantPending(0)
}

func TestPartitions(t *testing.T) {
	w := newWorld(t)
	w.topics["out"].partitions = 7
	for i := range 70 {
		w.produce(plain(strings.Repeat("\xfe", i%9)+fmt.Sprint(i), "keyed"), plain("", "spread"))
	}
	w.settle()
	java, spread := kgo.StickyKeyPartitioner(nil).ForTopic("out"), map[int32]int{}
	for _, c := range w.topics["out"].forwarded {
		if c.value == "spread" {
			spread[c.partition]++
		} else if want := java.Partition(&kgo.Record{Key: []byte(c.key)}, 7); int(c.partition) != want {
			t.Errorf("key %q is in partition %d, want %d", c.key, c.partition, want)
		}
	}
	if len(spread) != 7 || spread[0] != 10 {
		t.Errorf("the forwarded records without a key are spread as %v", spread)
	}
}

func TestTimers(t *testing.T) {
	w := newWorld(t, "delay.ms=300")
	w.produce(timer("late", 200), timer("same-1", 100), plain("", "default"), timer("same-2", 100), timer("none", 0),
		plain("", "past", "relay.at.ms=1"), plain("", "at", fmt.Sprint("relay.at.ms=", beginMS+150)), timer("cancelled", 100), decision("cancel", "cancelled"))
	w.pass(100)
	w.want("out", "none", "past")
	w.set("route.out=", "route.new=#") // the routes count when a record becomes ready
	w.topics["new"] = &topic{partitions: 1}
	w.pass(1000)
	w.want("new", "same-1", "same-2", "at", "late", "default")
	for i, delay := range []int64{100, 100, 150, 200, 300} {
		if got := w.topics["new"].forwarded[i].atMS - beginMS; got != delay+1 {
			t.Errorf("timer %d came after %d ms, want %d", i, got, delay+1)
		}
	}
	w.want("failed")
}

func TestTimersOfOneTickShareABatch(t *testing.T) {
	w := newWorld(t)
	w.limits = DefaultLimits()
	w.load()
	w.produce(timer("a", 100), timer("b", 109), timer("c", 110))
	for range 200 { // the leader also runs between the ticks
		w.pass(1)
	}
	w.want("out", "a", "b", "c")
	for i, want := range []int64{110, 110, 120} {
		if got := w.topics["out"].forwarded[i].atMS - beginMS; got != want {
			t.Errorf("timer %d came after %d ms, want %d", i, got, want)
		}
	}
}

// A record that is due at its append must not overtake an earlier one with the same time.
func TestEqualDueTimesKeepTheOrderOfTheLog(t *testing.T) {
	w, at := newWorld(t), fmt.Sprint("relay.at.ms=", beginMS+100)
	w.produce(plain("", "first", at), half("second", at))
	w.settle()
	w.now += 200
	w.produce(plain("", "third", at), decision("commit", "second"))
	w.settle()
	w.want("out", "first", "second", "third")
}

func TestHalfMessages(t *testing.T) {
	w := newWorld(t)
	w.produce(half("yes"), half("no"), half("silent"), half("timer", "relay.delay.ms=5000"), half("recalled", "relay.delay.ms=5000"))
	w.produce(decision("commit", "yes"), decision("rollback", "no"), decision("commit", "timer"), decision("commit", "recalled"))
	w.pass(1500)
	w.want("out", "yes")
	w.want("checks", "silent 1")
	w.produce(decision("commit", "silent"), decision("cancel", "recalled"))
	w.pass(60_000)
	w.want("out", "yes", "silent", "timer")
	w.want("checks", "silent 1")
	w.want("failed")
	w.wantPending(0)
}

func TestDecisionsWithoutEffect(t *testing.T) {
	for _, c := range []struct {
		first   msg
		then    string
		out     []string
		failure string
	}{
		{half("a"), "commit commit", []string{"a"}, ""},
		{half("a"), "rollback rollback", nil, ""},
		{half("a"), "cancel cancel", nil, ""},
		{half("a", "relay.delay.ms=9"), "commit commit cancel commit cancel", nil, ""},
		{half("a"), "commit rollback", []string{"a"}, "rollback a conflict"},
		{half("a", "relay.delay.ms=9"), "commit rollback", []string{"a"}, "rollback a conflict"},
		{half("a"), "rollback commit", nil, "commit a conflict"},
		{half("a"), "cancel commit", nil, "commit a conflict"},
		{half("a"), "commit cancel", []string{"a"}, "cancel a unknown-id"},
		{timer("a", 9), "commit", []string{"a"}, "commit a unknown-id"},
		{timer("a", 0), "cancel", []string{"a"}, "cancel a unknown-id"},
		{plain("", "b"), "rollback", []string{"b"}, "rollback a unknown-id"},
	} {
		t.Run(c.then, func(t *testing.T) {
			w := newWorld(t)
			w.produce(c.first)
			for verb := range strings.FieldsSeq(c.then) {
				w.produce(decision(verb, "a"))
				w.settle()
				w.must(w.machine.Save(w.now))
				w.load()
			}
			w.pass(100)
			w.want("out", c.out...)
			w.want("failed", strings.FieldsFunc(c.failure, func(rune) bool { return false })...)
		})
	}
}

func TestDuplicateID(t *testing.T) {
	w := newWorld(t)
	second := half("a")
	second.value = "second"
	w.produce(half("a"), second, timer("a", 0), decision("commit", "a"), second, decision("commit", "a"))
	w.settle()
	w.want("out", "a", "second") // the id is free again after the commit
	w.want("failed", "second duplicate-id", "a duplicate-id")
}

func TestExpiry(t *testing.T) {
	w := newWorld(t)
	w.produce(half("a"))
	w.pass(7003)
	w.want("checks", "a 1", "a 2", "a 3")
	w.want("failed")
	if c := w.machine.Counts(); c.Undecided != 1 || c.Unanswered != 1 {
		t.Errorf("the counts are %+v", c)
	}
	if got, want := w.machine.Next(), []relaystatus.Record{{State: relaystatus.Undecided, DueMS: beginMS + 7003, Checks: 3}}; !slices.Equal(got, want) {
		t.Errorf("the next records are %v, want %v", got, want)
	}
	w.pass(1)
	w.produce(decision("commit", "a"))
	w.settle()
	w.want("out")
	w.want("failed", "a expired", "commit a conflict")
}

// A leader that comes back after the due times reads the decisions first.
func TestDecisionInTimeWins(t *testing.T) {
	w := newWorld(t, "check.max=1")
	w.limits.WorkBytes = 1
	w.load()
	w.produce(half("expiring"))
	w.pass(1500)
	w.produce(timer("a", 100), half("b", "relay.delay.ms=100"), decision("commit", "b"))
	for range 20 {
		w.produce(decision("commit", "b"))
	}
	acknowledged := w.log.end
	w.produce(decision("cancel", "a"), decision("cancel", "b"), decision("commit", "expiring"))
	w.now += 1_000_000
	w.log.committed = acknowledged // the new leader does not know yet what is committed
	w.load()
	for range 100 {
		w.step()
	}
	w.pass(10)
	w.want("out", "expiring")
	w.want("failed")
}

func TestTransactions(t *testing.T) {
	w := newWorld(t)
	inTransaction := func(producer int64, m msg) int64 {
		return w.append(w.batch(record.NewBuilder().SetProducer(producer, 0, 0).SetTransactional(true), m))
	}
	w.produce(timer("cancelled", 100))
	w.log.openSince = inTransaction(1, plain("", "aborted"))
	inTransaction(2, plain("", "committed"))
	w.produce(decision("cancel", "cancelled"))
	w.pass(500)
	w.want("out")
	w.log.aborted = []Aborted{{1, w.log.openSince, w.append(record.EndTxnMarker(1, 0, 0, false, w.now))}}
	w.append(record.EndTxnMarker(2, 0, 0, true, w.now))
	inTransaction(1, plain("", "next"))
	w.append(record.EndTxnMarker(1, 0, 0, true, w.now))
	w.log.openSince = -1
	w.pass(500)
	w.want("out", "committed", "next")
	w.want("failed")
}

func TestClockJumps(t *testing.T) {
	w := newWorld(t)
	w.produce(half("a"), timer("b", 50_000))
	w.settle()
	w.now += 1_000_000
	w.pass(10)
	w.want("checks", "a 1")
	w.want("out", "b")
	w.produce(timer("c", 100))
	w.now -= 5000
	w.produce(plain("", "d"))
	w.pass(5000)
	w.want("out", "b", "d")
	w.pass(200)
	w.want("out", "b", "d", "c")
}

func TestMissingTarget(t *testing.T) {
	w := newWorld(t, "route.other=#", "route.new=#")
	w.topics["other"], w.topics["new"] = &topic{partitions: 2, down: true}, &topic{partitions: 2, hidden: true}
	w.produce(plain("a", "a"))
	w.pass(5000)
	w.want("failed") // ZooKeeper has both topics
	delete(w.topics, "other")
	w.pass(5000)
	w.produce(plain("a", "b"))
	w.pass(5000)
	w.topics["new"].hidden = false
	w.produce(plain("a", "c"))
	w.pass(5000)
	w.want("out", "a", "b", "c")
	w.want("new", "a", "b", "c")
	w.want("failed", "a no-target other", "b no-target other", "c no-target other")
	w.wantPending(0)
}

func TestTargetWithFewerPartitions(t *testing.T) {
	w := newWorld(t)
	w.topics["out"] = &topic{partitions: 50, down: true}
	w.produce(plain("a", "a"), plain("a", "b"))
	w.pass(100)
	w.topics["out"] = &topic{partitions: 1}
	w.pass(5000)
	w.want("out", "a", "b")
}

func TestNeighboursOfRefusedRecordsPass(t *testing.T) {
	large := strings.Repeat("x", 2000)
	for _, nameless := range []bool{false, true} {
		w := newWorld(t)
		w.topics["out"] = &topic{partitions: 1, maxBytes: 1000, compacted: true, nameless: nameless}
		w.produce(plain("", "0"), plain("k", "1"), plain("k", "2"), plain("k", large), plain("k", "4"), plain("", "5"), plain("", "6"), plain("k", "7"))
		w.settle()
		w.want("out", "1", "2", "4", "7")
		w.want("failed", "0 refused out", large+" too-large out", "5 refused out", "6 refused out")
		if c := w.machine.Counts(); fmt.Sprint(c.Report(w.log.end, w.now).Failed) != "map[refused:3 too-large:1]" {
			t.Errorf("the counts are %+v", c)
		}
	}
}

func TestBlockedTargetHoldsUpNoOther(t *testing.T) {
	w := newWorld(t, "route.down=#")
	w.topics["down"] = &topic{partitions: 1, down: true}
	w.produce(plain("", "a"))
	w.pass(1000)
	w.produce(plain("", "b"))
	w.pass(9000)
	w.want("out", "a", "b")
	w.wantPending(2)
	counts := w.machine.Counts()
	if b := w.machine.Blocked(); len(b) != 1 || b[0].Topic != "down" || b[0].Records != 2 || counts.Report(w.log.end, w.now).OverdueMS != 10_000 {
		t.Errorf("blocked are %+v, and the counts are %+v", b, counts)
	}
	w.topics["down"].down = false
	w.pass(1000)
	w.want("down", "a", "b")
	if w.machine.IsBlocked() {
		t.Error("a queue is still blocked")
	}
}

func TestTargetsChanged(t *testing.T) {
	w := newWorld(t)
	w.topics["out"].down = true
	w.produce(plain("", "a"))
	w.pass(5000)
	w.topics["out"].down = false
	w.settle()
	w.want("out")
	w.machine.TargetsChanged()
	w.settle()
	w.want("out", "a")
}

// Batches that are repeated to targets that hang must leave room for the others.
func TestHangingTargetsLeaveRoom(t *testing.T) {
	w := newWorld(t, "route.out=a", "route.hangs=b")
	w.limits.Batch = 1000
	w.load()
	w.topics["hangs"] = &topic{partitions: 2 * batchesUnderWay, down: true}
	w.produce(slices.Repeat([]msg{plain("", strings.Repeat("x", 1000), "relay.key=b")}, 2*batchesUnderWay)...)
	w.settle()
	w.now += maxBackoff.Milliseconds()
	w.step() // these sends get no result
	w.sends = nil
	w.produce(plain("a", "a"))
	w.settle()
	w.want("out", "a")
}

func TestNothingIsDroppedWithoutTheOwnTopics(t *testing.T) {
	for name, broken := range map[string]*topic{"missing": nil, "refusing": {partitions: 1, maxBytes: 1}} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "check.max=1", "route.out=a | b")
			replace := func(name string) {
				if delete(w.topics, name); broken != nil {
					copied := *broken
					w.topics[name] = &copied
				}
			}
			replace("failed")
			w.produce(half("a"), plain("x", "unrouted"))
			w.pass(1500)
			replace("checks")
			w.produce(half("b"))
			w.pass(60_000)
			w.wantPending(3)
			w.topics["checks"], w.topics["failed-2"] = &topic{partitions: 3}, &topic{partitions: 1}
			w.set("failed.topic=failed-2")
			w.produce(decision("commit", "a")) // it has not expired
			w.pass(1500)
			w.want("checks", "b 1")
			w.want("out", "a")
			w.want("failed-2", "unrouted unrouted")
		})
	}
}

// A broker that does not know relay topics stores records unchecked.
func TestUncheckedRecordsFail(t *testing.T) {
	w := newWorld(t, "max.delay.ms=100")
	w.produce(plain("", "a", "relay.delay=1"), timer("b", 101), plain("", "c"))
	broken := w.batch(record.NewBuilder().SetCodec(record.Gzip, record.DefaultLevel), plain("", "d"), plain("", "e"))
	broken[record.HeaderSize] ^= 1
	w.append(broken)
	w.produce(plain("", "f"))
	w.settle()
	w.want("out", "c", "f")
	w.want("failed", "a invalid", "b invalid", string(broken)+" invalid")
}

func TestBatchWaitsForItsStep(t *testing.T) {
	w := newWorld(t)
	w.produce(plain("", "a"))
	for range 3 {
		w.step()
	}
	if len(w.sends) != 0 || w.log.end == w.log.committed {
		t.Fatalf("%d batches left before the commit of %d control records", len(w.sends), w.log.end-w.log.committed)
	}
	w.load() // the next leader has the step, and must wait as well
	if w.step(); len(w.sends) != 0 {
		t.Fatal("a new leader repeats a batch before its step is committed")
	}
	w.now += 60_000
	w.settle()
	if c := w.topics["out"].forwarded; len(c) != 1 || c[0].timestamp != w.now {
		t.Errorf("the forwarded records are %+v, want one with the timestamp %d", c, w.now)
	}
}

func TestTargetThatExpectsAnotherSequence(t *testing.T) {
	w := newWorld(t)
	w.produce(plain("", "a"))
	w.settle()
	b := w.topics["out"].log(0).batches[0]
	b.ReplaceProducer(b.ProducerID(), b.ProducerEpoch(), 50)
	w.produce(plain("", "b"))
	w.pass(100)
	w.want("out", "a", "b")
}

// After an unclean election, new batches must not get sequence numbers that the target has seen.
func TestLostStepsLoseNoLaterRecord(t *testing.T) {
	w := newWorld(t)
	w.produce(plain("", "a"))
	w.pass(1000)
	kept := w.log.end
	w.produce(plain("", "lost"))
	w.pass(1000)
	w.log.truncate(kept)
	w.load()
	w.produce(plain("", "b"))
	w.settle()
	w.want("out", "a", "lost", "b")
}

func TestNewerFormatPauses(t *testing.T) {
	w := newWorld(t)
	b := record.NewBuilder().SetControl()
	b.Append(0, controlKey, []byte{controlVersion + 1, 99})
	batch, err := b.Build()
	w.must(err)
	w.append(batch)
	if _, err := Load(t.Context(), w.config(), w.now); !errors.Is(err, ErrNewerFormat) {
		t.Errorf("the error is %v", err)
	}
}

func TestFailedAppendSendsNothing(t *testing.T) {
	w := newWorld(t)
	w.machine.SetProducerID(100)
	w.produce(plain("", "a"))
	w.log.appendErr = errors.New("the disk is full")
	if e, err := w.machine.Step(w.now); !errors.Is(err, w.log.appendErr) || len(e.Sends) > 0 {
		t.Fatalf("the effects are %+v, and the error is %v", e, err)
	}
	w.log.appendErr = nil
	w.load()
	w.settle()
	w.want("out", "a")
}

func TestQueuesAreBoundedUnderPressure(t *testing.T) {
	w := newWorld(t)
	w.limits.WorkBytes, w.pressure.Pending, w.topics["failed"].down = 1000, true, true
	w.load()
	for range 4 {
		w.produce(slices.Repeat([]msg{decision("commit", "a")}, manyQueued/2)...)
	}
	w.pass(5000)
	if c := w.machine.Counts(); c.Ready < manyQueued || c.Ready > manyQueued+20 {
		t.Errorf("%d records are queued, want about %d", c.Ready, manyQueued)
	}
	w.topics["failed"].down = false
	w.pass(5000)
	w.want("failed", slices.Repeat([]string{"commit a unknown-id"}, 2*manyQueued)...)
}

func TestCacheIsBounded(t *testing.T) {
	w := newWorld(t)
	wantCached := func(least, most int64) {
		t.Helper()
		if got := w.machine.Counts().Cached; got < least || got > most {
			t.Errorf("the cache has %d bytes, want %d to %d", got, least, most)
		}
	}
	for range 100 {
		w.produce(plain("", strings.Repeat("x", 1000)))
		w.pass(100)
	}
	wantCached(4000, 12_000) // the traffic of the last second
	w.pass(2 * generationMS)
	wantCached(0, 0)
	w.pressure.Cached = true
	w.produce(plain("", "a"))
	w.settle()
	wantCached(0, 0)
}

// The host can pause the leader at the start of a Step, while a client changes the routes and then produces.
func TestRecordAfterAChangeGetsTheNewRoutes(t *testing.T) {
	w := newWorld(t)
	w.topics["new"] = &topic{partitions: 1}
	w.log.beforeOffsets = func() {
		w.set("route.out=", "route.new=#")
		w.produce(plain("a", "a"))
	}
	w.settle()
	w.want("new", "a")
	w.want("out")
}
