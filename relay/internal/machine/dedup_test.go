package machine

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

func TestDuplicates(t *testing.T) {
	w := newWorld(t, "dedup.window.ms=1000")
	const a, b, c = "relay.dedup.id=a", "relay.dedup.id=b", "relay.dedup.id=c"
	w.produce(plain("", "first", a), plain("", "same batch", a), half("undone", b), decision("rollback", "undone"),
		half("kept", b), half("kept", b), half("again", b), decision("commit", "kept"), decision("commit", "again"),
		plain("", "cancelled", c, "relay.id=t", "relay.delay.ms=5"), decision("cancel", "t"),
		plain("", "timer", c, "relay.delay.ms=5"), plain("", "second timer", c, "relay.delay.ms=6"), plain("", "empty", "relay.dedup.id="))
	w.pass(999)
	if got := w.machine.Counts(); got.Duplicates != 4 || got.DedupIDs != 3 {
		t.Errorf("the counts are %+v, want 4 duplicates and 3 ids", got)
	}
	w.produce(plain("", "last ms", a))
	w.now++
	w.produce(plain("", "next window", a))
	w.now += day
	w.load()
	w.pass(2000)
	if got := w.machine.Counts(); got.Memory != 0 {
		t.Errorf("the counts are %+v, want no memory", got)
	}
	w.set("dedup.window.ms=")
	w.produce(plain("", "no setting", a))
	w.settle()
	w.want("out", "first", "kept", "timer", "next window")
	w.want("failed", "empty invalid", "no setting invalid")
	if got := w.topics["out"].forwarded[0].headers; !slices.Equal(got, []string{"relay.source=in:7:0"}) {
		t.Errorf("the headers of a forwarded record are %q", got)
	}
}

func withID(value, id string, headers ...string) msg {
	return plain("", value, append(headers, "relay.dedup.id="+id)...)
}

func TestRecordsThatDoNotUseTheirID(t *testing.T) {
	w := newWorld(t, "dedup.window.ms=3600000")
	first := w.append(w.batch(record.NewBuilder().SetProducer(1, 0, 0).SetTransactional(true), withID("aborted", "a")))
	w.log.aborted = []Aborted{{1, first, w.append(record.EndTxnMarker(1, 0, 0, false, w.now))}}
	w.produce(half("x", "relay.dedup.id=b"), withID("taken", "c", "relay.id=x"), withID("bad", "d", "relay.delay.ms=soon"))
	w.pass(10_000)
	w.produce(withID("a", "a"), withID("b", "b"), withID("c", "c"), withID("d", "d"))
	w.settle()
	w.want("out", "a", "b", "c", "d")
	w.want("failed", "taken duplicate-id", "bad invalid", "x expired")
}

func TestUnroutedRecordUsesItsID(t *testing.T) {
	w := newWorld(t, "dedup.window.ms=1000", "route.out=other")
	w.produce(withID("first", "a"), withID("second", "a"))
	w.settle()
	w.want("failed", "first unrouted")
	if id := w.topics["failed"].forwarded[0].header("relay.dedup.id"); id != "" {
		t.Errorf("the failed record has the id %q, so nobody can send it again", id)
	}
}

func TestDroppedRecordStaysDropped(t *testing.T) {
	w := newWorld(t, "dedup.window.ms=3600000")
	w.produce(withID("first", "a"))
	w.pass(1000)
	w.produce(withID("second", "a"))
	w.pass(1000)
	w.set("dedup.window.ms=1")
	w.load()
	w.pass(1000)
	w.want("out", "first")
}

// The leader reads everything a day later, in many steps.
func TestLateLeaderDropsTheSameRecords(t *testing.T) {
	w := newWorld(t, "dedup.window.ms=1000")
	w.limits.WorkBytes = 1
	w.produce(withID("a", "a"), withID("b", "b"), withID("timer", "c", "relay.delay.ms=10"), withID("b as a timer", "b", "relay.delay.ms=900"))
	w.now += 500
	w.produce(withID("a again", "a"))
	w.now += 5000
	w.produce(withID("c much later", "c"), plain("", "last"))
	w.now += day
	w.load()
	w.pass(1000)
	w.want("out", "a", "b", "c much later", "last", "timer")
}

func TestBacklogKeepsIDs(t *testing.T) {
	w := newWorld(t, "dedup.window.ms=1000")
	w.limits.WorkBytes = 1
	w.produce(withID("first", "a"))
	w.produce(withID("second", "a"))
	w.now += day
	w.load()
	w.pass(1000)
	w.want("out", "first")
}

func TestIDsWhenTheClockGoesBack(t *testing.T) {
	w := newWorld(t, "dedup.window.ms=5000")
	w.now += 365 * day
	w.produce(withID("first", "a"))
	w.settle()
	w.now = beginMS
	w.produce(withID("second", "a"), withID("other", "b"))
	w.pass(4000)
	w.load()
	w.produce(withID("third", "a"))
	w.pass(4000)
	w.want("out", "first", "other")
	if got := w.machine.Counts(); got.DedupIDs != 0 {
		t.Errorf("the counts are %+v, want no ids", got)
	}
}

func TestBacklogFromTheFutureKeepsIDs(t *testing.T) {
	w := newWorld(t, "dedup.window.ms=1000")
	w.limits.WorkBytes = 1
	w.now += day
	w.produce(withID("first", "a"))
	w.produce(withID("second", "a"))
	w.now = beginMS
	w.load()
	w.pass(1000)
	w.want("out", "first")
}

func TestIDsOutliveTheirRecords(t *testing.T) {
	w := newWorld(t, "dedup.window.ms=3600000")
	w.log.segmentBytes, w.limits.ChangeBytes = 16<<10, 1000
	w.load()
	const ids = 1500
	for range 10 {
		for i := range ids {
			w.produce(withID("v", strconv.Itoa(i)))
		}
		w.pass(1000)
		w.load()
	}
	if forwarded, bytes := len(w.topics["out"].forwarded), w.log.bytes(); forwarded != ids || w.log.start < 8*ids || bytes > 150*ids {
		t.Errorf("there are %d forwarded records; the log starts at %d and keeps %d bytes", forwarded, w.log.start, bytes)
	}
}

func BenchmarkLoadIDs(b *testing.B) {
	for _, ids := range []int{1_000_000, 10_000_000} {
		b.Run(strconv.Itoa(ids), func(b *testing.B) {
			w := newWorld(b, "dedup.window.ms="+strconv.FormatInt(time.Hour.Milliseconds(), 10))
			for i := range ids {
				w.machine.state.Window.Add(state.DedupIDOf(strconv.AppendInt(nil, int64(i), 10)), w.now)
				w.must(w.machine.journal.saveIfFull(w.now))
			}
			w.must(w.machine.Save(w.now))
			for b.Loop() {
				w.load()
			}
		})
	}
}
