package machine

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/testkit/randomwalk"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// TestWalk runs random histories, and checks the promises at their end. In every fourth one the
// partition gets a new leader after every step.
func TestWalk(t *testing.T) {
	randomwalk.Run(t, 8, func(t *testing.T, random *randomwalk.Walk) { runWalk(t, random, 0) })
}

// TestWalkWithDuplicates gives records a relay.dedup.id. In half of the walks ids expire all the time. In the
// others they stay, and timers and half messages have them too.
func TestWalkWithDuplicates(t *testing.T) {
	randomwalk.Run(t, 8, func(t *testing.T, random *randomwalk.Walk) {
		runWalk(t, random, []int64{shortWindowMS, day}[random.Seed/4%2])
	})
}

const shortWindowMS = 3000

func runWalk(t *testing.T, random *randomwalk.Walk, windowMS int64) {
	w := newWalk(t, random, windowMS)
	w.Repeat(2000, w.act)
	w.finish()
	w.check()
}

func newWalk(t *testing.T, random *randomwalk.Walk, windowMS int64) *walk {
	w := &walk{Walk: random, restless: random.Seed%4 == 0, windowMS: windowMS}
	if w.restless && testing.Short() {
		t.Skip("a new leader after every step takes ten times as long")
	}
	w.world = newWorld(t, "route.out=#", "route.some=k1 | k2", "route.strict=k2 | k3", fmt.Sprint("dedup.window.ms=", windowMS))
	w.topics["out"].partitions, w.topics["failed"].partitions = 3, 2
	w.topics["some"], w.topics["strict"] = &topic{partitions: 2}, &topic{partitions: 1, maxBytes: strictBytes}
	w.log.segmentBytes = 16 << 10
	w.limits = Limits{WorkBytes: 200 + w.Rand.IntN(4000), ChangeBytes: 20 + w.Rand.IntN(500), Batch: 2000, LargeBatch: 1000, Checkpoint: 3000, TickMS: 1 + w.Rand.Int64N(20)}
	w.pressure.Cached = w.Seed%3 == 0
	w.load()
	return w
}

const strictBytes = 600

type walk struct {
	*world
	*randomwalk.Walk
	restless bool
	windowMS int64
	sent     []*sentRecord // in the order of the log
	late     []Send        // attempts that may still reach their targets
}

// sentRecord is a record in the log.
type sentRecord struct {
	offset, appendMS int64
	committedMS      int64 // 0 until it is committed
	verb, id, key    string
	delayMS          int64
	large            bool
	dedupID          string
}

func (w *walk) act() {
	w.Take(
		randomwalk.Step(12, "produce", w.produceSome),
		randomwalk.Step(38, "step", func() {
			w.step()
			if w.restless {
				w.changeLeader()
				w.producer++
				w.machine.SetProducerID(w.producer)
			}
		}),
		randomwalk.Step(15, "commit", func() {
			if i := w.log.index(w.log.committed) + w.Rand.IntN(20); i < len(w.log.batches) {
				w.commit(w.log.batches[i].NextOffset())
			} else {
				w.commit(w.log.end)
			}
		}),
		randomwalk.Step(20, "deliver", w.deliver),
		randomwalk.Step(20, "inspect", func() { w.inspect(w.Rand.IntN(len(w.inspections))) }).If(len(w.inspections) > 0),
		randomwalk.Step(3, "deliver late", func() { w.topics.send(w.late[w.Rand.IntN(len(w.late))], w.now) }).If(len(w.late) > 0),
		randomwalk.Step(8, "wait", func() { w.now += w.Rand.Int64N(400) }),
		randomwalk.Step(2, "disturb a target", func() {
			t := w.topics[[]string{"out", "some", "checks", "failed"}[w.Rand.IntN(4)]]
			t.down, t.hidden = w.Rand.IntN(4) == 0, w.Rand.IntN(8) == 0
		}),
		randomwalk.Step(2, "change the leader", w.changeLeader),
	)
}

func (w *walk) produceSome() {
	var messages []msg
	for i := range 1 + w.Rand.IntN(6) {
		r := &sentRecord{offset: w.log.end + int64(i), appendMS: w.now, key: fmt.Sprint("k", w.Rand.IntN(5)), large: w.Rand.IntN(8) == 0}
		r.id = fmt.Sprint(w.Rand.Uint64())
		switch n := w.Rand.IntN(10); {
		case n < 3 && len(w.sent) > 0:
			r.verb = []string{"commit", "commit", "rollback", "cancel"}[w.Rand.IntN(4)]
			r.id = w.sent[len(w.sent)-1-w.Rand.IntN(min(len(w.sent), 30))].id
		case n < 6:
			r.verb = "half"
		}
		m := plain(r.key, r.id, "relay.id="+r.id)
		if r.verb != "" {
			m.headers = append(m.headers, "relay.action="+r.verb)
		}
		if w.Rand.IntN(2) == 0 {
			r.delayMS = 1 + w.Rand.Int64N([]int64{500, 5000, 50_000}[w.Rand.IntN(3)])
			m.headers = append(m.headers, fmt.Sprint("relay.delay.ms=", r.delayMS))
		}
		switch {
		case w.windowMS == shortWindowMS && r.verb == "" && r.delayMS == 0:
			r.dedupID = fmt.Sprint(w.Rand.IntN(20))
		case w.windowMS == day:
			r.dedupID = fmt.Sprint(len(w.sent)/8 + w.Rand.IntN(10))
		}
		if r.dedupID != "" {
			m.headers = append(m.headers, "relay.dedup.id="+r.dedupID)
		}
		if r.large { // random, so that compression does not help
			noise := make([]byte, strictBytes)
			for i := range noise {
				noise[i] = byte(w.Rand.Uint32())
			}
			m.value += string(noise)
		}
		messages, w.sent = append(messages, m), append(w.sent, r)
	}
	w.append(w.batch(record.NewBuilder().SetCodec([]record.Codec{record.None, record.Snappy}[w.Rand.IntN(2)], 0), messages...))
}

func (w *walk) commit(offset int64) {
	w.log.committed = offset
	for _, r := range slices.Backward(w.sent) {
		if r.committedMS != 0 {
			break
		} else if r.offset < offset {
			r.committedMS = w.now
		}
	}
}

// deliver completes a Send. Its request or its response may get lost.
func (w *walk) deliver() {
	if len(w.sends) == 0 {
		return
	}
	i := w.Rand.IntN(len(w.sends))
	s := w.sends[i]
	w.sends, w.late = slices.Delete(w.sends, i, i+1), append(w.late, s)
	result := Result{Target: s.Target, Outcome: Retry, Err: fmt.Errorf("timed out")}
	switch w.Rand.IntN(8) {
	case 0:
	case 1:
		w.topics.send(s, w.now)
	default:
		result = w.topics.send(s, w.now)
	}
	w.must(w.machine.Sent(result, w.now))
}

func (w *walk) changeLeader() {
	w.late = append(w.late, w.sends...)
	if w.Rand.IntN(2) == 0 { // the new leader has everything, so it must have the same state
		w.must(w.machine.journal.save(w.now))
		want := describe(w.machine.state)
		if w.load(); describe(w.machine.state) != want {
			w.Fatalf("the new leader has\n%s\nand the old one had\n%s", describe(w.machine.state), want)
		}
		return
	}
	w.log.truncate(w.log.committed + w.Rand.Int64N(w.log.end-w.log.committed+1))
	w.sent = slices.DeleteFunc(w.sent, func(r *sentRecord) bool { return r.offset >= w.log.end })
	if w.load(); w.machine.Lost != 0 {
		w.Fatalf("Lost is %d", w.machine.Lost)
	}
}

func describe(s *state.State) string {
	lines := []string{fmt.Sprint("position ", s.Position, " ready ", s.Queues.Ready(), " first ", s.Records.First(3))}
	ids, _ := s.Window.Checkpoint(0, s.Window.End(), 1<<30)
	lines = append(lines, fmt.Sprintf("ids %x", ids))
	for slot, r := range s.Records.From(0) {
		lines = append(lines, fmt.Sprint(slot, r))
	}
	for q := range s.Queues.All() {
		lines = append(lines, fmt.Sprint(q.Target, q.Records, q.Open))
	}
	for c := range s.Receipts.All() {
		lines = append(lines, fmt.Sprint(*c))
	}
	lines = append(lines, fmt.Sprint(s.Receipts.Doubt))
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

func (w *walk) finish() {
	for _, t := range w.topics {
		t.down, t.hidden = false, false
	}
	w.commit(w.log.end)
	w.pass(100_000)
	for _, s := range w.late {
		w.topics.send(s, w.now)
	}
	w.wantPending(0)
	if bytes := w.log.bytes(); w.log.start == 0 || bytes > 3*int(w.log.segmentBytes) {
		w.Errorf("the log starts at %d and keeps %d bytes", w.log.start, bytes)
	}
}

// fate is what became of a record: its forwarded records as TOPIC or TOPIC:ERROR or TOPIC:CHECK.
type fate struct {
	forwarded []string
	firstMS   int64 // of the first forwarded record in a target
}

func (w *walk) fates() map[int64]*fate {
	fates, immediate := map[int64]*fate{}, map[int64]bool{}
	for _, r := range w.sent {
		fates[r.offset], immediate[r.offset] = &fate{}, r.verb == "" && r.delayMS == 0
	}
	for _, name := range []string{"checks", "failed", "out", "some", "strict"} {
		last := map[int32]int64{}
		for _, c := range w.topics[name].forwarded {
			source, _ := strconv.ParseInt(strings.TrimPrefix(c.header("relay.source"), "in:7:"), 10, 64)
			f := fates[source]
			if f == nil {
				w.Fatalf("%s has a forwarded record of offset %d, which was never committed", name, source)
			}
			if detail := c.header("relay.error") + c.header("relay.check"); detail != "" {
				f.forwarded = append(f.forwarded, name+":"+detail)
				continue
			}
			if f.forwarded = append(f.forwarded, name); f.firstMS == 0 || c.atMS < f.firstMS {
				f.firstMS = c.atMS
			}
			if immediate[source] && source < last[c.partition] {
				w.Errorf("%s has offset %d after %d", name, source, last[c.partition])
			} else if immediate[source] {
				last[c.partition] = source
			}
		}
	}
	return fates
}

// duplicates returns the offsets of the records that must not be passed on, because another one has used their id.
func (w *walk) duplicates(fates map[int64]*fate) map[int64]bool {
	duplicates, first := map[int64]bool{}, map[string]*sentRecord{}
	for _, r := range w.sent {
		if w.windowMS == day && fates[r.offset].firstMS != 0 { // any one of the records with an id may be the first that is ready
			first[r.dedupID] = r
		}
	}
	for _, r := range w.sent {
		switch used := first[r.dedupID]; {
		case r.dedupID == "":
		case used != nil && used != r && r.appendMS < used.appendMS+w.windowMS:
			duplicates[r.offset] = true
		case w.windowMS == shortWindowMS:
			first[r.dedupID] = r
		}
	}
	if w.windowMS > 0 && len(duplicates) == 0 {
		w.Errorf("the walk has no duplicates")
	}
	return duplicates
}

func (w *walk) check() {
	fates := w.fates()
	duplicates := w.duplicates(fates)
	for i, r := range w.sent {
		if r.verb != "" && r.verb != "half" {
			if f := fates[r.offset].forwarded; len(f) > 1 || len(f) == 1 && f[0] != "failed:conflict" && f[0] != "failed:unknown-id" {
				w.Errorf("the decision %+v has the forwarded records %v", r, f)
			}
			continue
		}
		f := fates[r.offset]
		checks := 0
		for ; checks < len(f.forwarded) && strings.HasPrefix(f.forwarded[checks], "checks:"); checks++ {
			if f.forwarded[checks] != fmt.Sprint("checks:", checks+1) || r.verb != "half" {
				w.Errorf("%+v has the forwarded records %v", r, f.forwarded)
			}
		}
		got := strings.Join(f.forwarded[checks:], " ")
		allowed := r.allowed(w.sent[i+1:], fates)
		if duplicates[r.offset] && allowed[0] != "failed:expired" {
			allowed = []string{""}
		}
		if !slices.Contains(allowed, got) || got == "failed:expired" && checks != 3 {
			w.Errorf("%+v has the forwarded records %q after %d checks, want one of %q", r, got, checks, allowed)
		}
		if f.firstMS != 0 && r.delayMS > 0 && f.firstMS <= r.appendMS+r.delayMS {
			w.Errorf("%+v came %d ms after its append", r, f.firstMS-r.appendMS)
		}
	}
}

// allowed returns the results that the promises allow for a record. A decision that came after the
// earliest due time or expiry may lose, and is in the failed topic then.
func (r *sentRecord) allowed(later []*sentRecord, fates map[int64]*fate) []string {
	passed := map[string]string{"k1": "out some", "k2": "out some strict", "k3": "out strict"}[r.key]
	if passed == "" {
		passed = "out"
	} else if short, strict := strings.CutSuffix(passed, " strict"); strict && r.large {
		passed = "failed:too-large " + short
	}
	undecided := r.verb == "half"
	for _, d := range later {
		if d.id != r.id {
			continue
		}
		failed := len(fates[d.offset].forwarded) > 0
		switch {
		case undecided && failed && d.committedMS > r.appendMS+7000:
			return []string{"failed:expired"}
		case undecided && d.verb != "commit":
			return []string{""}
		case undecided:
			undecided = false
		case d.verb != "cancel" || r.delayMS == 0:
		case !failed || d.committedMS <= r.appendMS+r.delayMS:
			return []string{""}
		}
	}
	if undecided {
		return []string{"failed:expired"}
	}
	return []string{passed}
}
