package queue

import (
	"slices"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/randomwalk"
	"github.com/gracchus-mq/gracchus/share/state"
)

const walkRecords = 120

// walk takes random steps of workers, the clock, the share coordinator and the dead letter topic. A write
// can fail, with or without being stored, and a new leader can follow any step.
type walk struct {
	*testing.T
	*randomwalk.Walk
	rules Rules
	now   time.Duration
	q     *Queue
	calm  bool // nothing fails any more

	// The log.
	logStart, logEnd int64
	skipped          [walkRecords]bool // has no record

	// The share coordinator.
	storedStart int64
	stored      map[int64]state.Batch
	underWay    *walkWrite
	marked      []answer // wait for the next write

	// What workers know.
	held     [3][]int64
	sessions Holder

	// What the invariants need.
	owner     [walkRecords]Holder // with a lock that has not ended
	lockEnd   [walkRecords]time.Duration
	accepted  [walkRecords]bool // a worker has sent an accept while it held the record
	answered  [walkRecords]bool // the accept or reject of a worker was answered
	lettered  [walkRecords]bool
	lastStart int64
}

type answer struct {
	offset int64
	kind   byte
}

type walkWrite struct {
	start   int64
	batches []state.Batch
	answers []answer
}

func TestWalks(t *testing.T) {
	randomwalk.Run(t, 300, func(t *testing.T, random *randomwalk.Walk) { newWalk(t, random).run() })
}

func newWalk(t *testing.T, random *randomwalk.Walk) *walk {
	w := &walk{T: t, Walk: random, rules: groupconfig.Default().Queue, stored: map[int64]state.Batch{}}
	w.rules.DeadLetterTopic, w.rules.DeliveryLimit, w.rules.MaxRecordLocks = "dlq.walk", int16(2+w.Rand.IntN(5)), int32(5+w.Rand.IntN(40))
	if w.Seed%2 == 0 {
		w.rules.Backoff = []time.Duration{0, 10 * time.Second, time.Minute}[w.Seed%3:]
	}
	for i := range w.skipped {
		w.skipped[i] = w.Rand.IntN(10) == 0
	}
	w.newLeader()
	return w
}

func (w *walk) run() {
	w.Repeat(800, w.step)
	w.calm, w.logEnd = true, walkRecords
	for i := 0; w.storedStart < walkRecords; i++ {
		if i == 50_000 {
			w.Fatalf("the lag does not reach 0: stored start %d, spans %+v", w.storedStart, w.q.spans)
		}
		w.step()
	}
	for offset := w.logStart; offset < walkRecords; offset++ {
		if !w.skipped[offset] && !w.accepted[offset] && !w.lettered[offset] {
			w.Errorf("record %d was neither accepted nor a dead letter", offset)
		}
	}
	if n := w.q.Counts(); n != (Counts{}) && w.q.Start() >= walkRecords {
		w.Errorf("records are left: %+v", n)
	}
}

func (w *walk) step() {
	worker := w.Rand.IntN(len(w.held))
	w.Take(
		randomwalk.Step(8, "produce", func() { w.logEnd = min(walkRecords, w.logEnd+w.Rand.Int64N(6)) }),
		randomwalk.Step(22, "fetch", func() { w.fetch(worker) }),
		randomwalk.Step(22, "acknowledge", func() { w.acknowledge(worker) }),
		randomwalk.Step(28, "write", w.write),
		randomwalk.Step(6, "write dead letters", w.letters),
		randomwalk.Step(6, "wait", func() {
			w.now += time.Duration(w.Rand.IntN(20)) * time.Second
			w.q.Expire(&w.rules, w.now)
		}),
		randomwalk.Step(4, "end a session", func() {
			w.q.EndSession(w.holder(worker), &w.rules, w.now)
			for offset, h := range w.owner {
				if h == w.holder(worker) {
					w.owner[offset] = 0
				}
			}
		}).If(!w.calm),
		randomwalk.Step(3, "change the leader", w.newLeader).If(!w.calm),
		randomwalk.Step(1, "delete records", func() {
			if w.Rand.IntN(4) == 0 {
				w.logStart = min(w.logEnd, w.logStart+w.Rand.Int64N(8))
			}
		}).If(!w.calm),
	)
	w.check()
}

func (w *walk) holder(worker int) Holder { return w.sessions + Holder(worker) }

func (w *walk) fetch(worker int) {
	w.q.FollowLogStart(w.logStart, &w.rules)
	o := w.q.Acquirable(Limits{MaxRecords: 1 + w.Rand.Int64N(12), UpTo: w.logEnd}, &w.rules, nil)
	if _, ok := w.q.NextFetchOffset(w.logEnd, &w.rules); ok != (len(o.Ranges) > 0) {
		w.Fatalf("NextFetchOffset says %t, but Acquirable returns %+v", ok, o)
	}
	var ranges []LogRange
	left := o.MaxRecords
	for _, r := range o.Ranges {
		for offset := r.First; offset <= r.Last && left > 0; offset++ {
			ranges = append(ranges, LogRange{Range: Range{offset, offset}, Skip: w.skipped[offset]})
			if !w.skipped[offset] {
				left--
			}
		}
	}
	deliveries := w.q.Acquire(w.holder(worker), ranges, &w.rules, w.now)
	for _, d := range deliveries {
		switch offset := d.First; {
		case w.answered[offset]:
			w.Fatalf("record %d comes again, although its acknowledgement was answered", offset)
		case w.owner[offset] != 0 && w.now < w.lockEnd[offset]:
			w.Fatalf("record %d has two holders", offset)
		case offset < w.logStart || d.Count > w.rules.DeliveryLimit:
			w.Fatalf("delivery %+v, with the log start at %d and a limit of %d", d, w.logStart, w.rules.DeliveryLimit)
		case d.Count == w.rules.DeliveryLimit && d.Count > 2 && len(deliveries) > 1:
			w.Fatalf("the last attempt of record %d has company: %v", offset, deliveries)
		}
		w.owner[d.First], w.lockEnd[d.First] = w.holder(worker), w.now+w.rules.LockDuration
		w.held[worker] = append(w.held[worker], d.First)
	}
}

// acknowledge acknowledges some records that a worker has got. It may have lost them since.
func (w *walk) acknowledge(worker int) {
	held := w.held[worker]
	w.Rand.Shuffle(len(held), func(i, j int) { held[i], held[j] = held[j], held[i] })
	n := min(len(held), 1+w.Rand.IntN(5))
	offsets := slices.Compact(slices.Sorted(slices.Values(held[:n])))
	w.held[worker] = held[n:]
	var acks []Ack
	var answers []answer
	for _, offset := range offsets {
		kind := []byte{Accept, Accept, Accept, Release, Release, Reject, Renew}[w.Rand.IntN(7)]
		if n := len(acks); n > 0 && acks[n-1].Last+1 == offset {
			acks[n-1].Last, acks[n-1].Types = offset, append(acks[n-1].Types, kind)
		} else {
			acks = append(acks, Ack{Range{offset, offset}, []byte{kind}})
		}
		answers = append(answers, answer{offset, kind})
	}
	if err := CheckAcks(acks, true); err != nil {
		w.Fatal(err)
	}
	w.q.Expire(&w.rules, w.now)
	start := w.q.Start()
	mustWrite, err := w.q.Acknowledge(w.holder(worker), acks, &w.rules, w.now)
	if err != nil {
		return
	}
	for _, a := range answers {
		switch {
		case a.offset < start:
		case w.owner[a.offset] != w.holder(worker) || w.now >= w.lockEnd[a.offset]:
			w.Fatalf("record %d was acknowledged without its lock", a.offset)
		case a.kind == Renew:
			w.lockEnd[a.offset] = w.now + w.rules.LockDuration
			w.held[worker] = append(w.held[worker], a.offset)
		case a.kind == Accept:
			w.accepted[a.offset] = true
		}
	}
	if mustWrite {
		w.marked = append(w.marked, answers...)
	} else {
		w.answer(answers)
	}
}

func (w *walk) answer(answers []answer) {
	for _, a := range answers {
		w.answered[a.offset] = w.answered[a.offset] || a.kind == Accept || a.kind == Reject
		if a.kind == Release {
			w.owner[a.offset] = 0
		}
	}
}

// write begins or ends a write.
func (w *walk) write() {
	if w.underWay == nil {
		if len(w.marked) > 0 && !w.q.NeedsWrite() {
			w.Fatal("an acknowledgement waits for a write that never comes")
		}
		if w.q.NeedsWrite() {
			w.underWay = &walkWrite{answers: w.marked}
			w.underWay.start, w.underWay.batches = w.q.BeginWrite(nil, &w.rules, w.now)
			w.marked = nil
		}
		return
	}
	ok := w.calm || w.Rand.IntN(5) > 0
	if ok || w.Rand.IntN(2) == 0 {
		w.store(w.underWay)
	}
	if w.q.EndWrite(ok, &w.rules, w.now); ok {
		w.answer(w.underWay.answers)
	}
	w.underWay = nil
}

// store applies a write as the share coordinator does.
func (w *walk) store(write *walkWrite) {
	w.storedStart = max(w.storedStart, write.start)
	for _, b := range write.batches {
		for offset := b.First; offset <= b.Last; offset++ {
			if b.State.Final() || !w.stored[offset].State.Final() {
				w.stored[offset] = state.Batch{First: offset, Last: offset, State: b.State, Count: b.Count}
			}
		}
	}
}

func (w *walk) letters() {
	var offsets []int64
	for _, l := range w.q.Letters(1 + w.Rand.IntN(5)) {
		if l.Cause != state.Rejected && l.Count < w.rules.DeliveryLimit {
			w.Fatalf("letter %+v is below the limit", l)
		}
		w.lettered[l.Offset] = true
		offsets = append(offsets, l.Offset)
	}
	if w.calm || w.Rand.IntN(3) > 0 { // else the response is lost
		w.q.Archive(offsets, true, &w.rules)
	}
}

func (w *walk) newLeader() {
	if w.underWay != nil && w.Rand.IntN(2) == 0 {
		w.store(w.underWay)
	}
	loaded := state.State{StartOffset: w.storedStart}
	for offset := w.storedStart; offset < walkRecords; offset++ {
		if b, ok := w.stored[offset]; ok {
			loaded.Batches = append(loaded.Batches, b)
		}
	}
	w.q, w.underWay, w.marked = New(loaded, &w.rules, w.now, origin), nil, nil
	w.sessions += Holder(len(w.held))
	w.owner, w.lastStart = [walkRecords]Holder{}, w.storedStart
}

func (w *walk) check() {
	if w.q.Start() < w.lastStart {
		w.Fatalf("the start offset has gone back from %d to %d", w.lastStart, w.q.Start())
	}
	w.lastStart = w.q.Start()
	for offset := w.logStart; offset < w.storedStart; offset++ {
		if !w.skipped[offset] && !w.accepted[offset] && !w.lettered[offset] {
			w.Fatalf("the stored start offset %d has passed record %d, which is lost", w.storedStart, offset)
		}
	}
	next := w.q.start
	for _, s := range w.q.spans {
		if s.first < next || s.last < s.first || s.last >= w.q.end {
			w.Fatalf("spans %+v between %d and %d", w.q.spans, w.q.start, w.q.end)
		}
		next = s.last + 1
	}
}
