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
	compacted        [walkRecords]bool // has had one, which the queue may know
	marks            [walkRecords]bool // this leader has been told of that
	keys             [walkRecords]uint64
	unreadable       Range             // a batch whose keys are unknown
	expired          [walkRecords]bool // is older than the TTL

	// The share coordinator.
	storedStart int64
	stored      map[int64]state.Batch
	underWay    *walkWrite
	marked      []answer // wait for the next write

	// What workers know.
	held     [3][]int64
	sessions Holder

	// What the invariants need.
	owner         [walkRecords]Holder // with a lock that has not ended
	lockEnd       [walkRecords]time.Duration
	accepted      [walkRecords]bool // a worker has sent an accept while it held the record
	answered      [walkRecords]bool // the accept or reject of a worker was answered
	lettered      [walkRecords]bool
	guilty        [walkRecords]bool          // a worker has released its last delivery, or held it alone
	deliveryCount [walkRecords]int16         // of the last delivery
	notBefore     [walkRecords]time.Duration // the end of the wait after a release that has got its response
	lastStart     int64
}

type answer struct {
	offset    int64
	kind      byte
	notBefore time.Duration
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
	w.rules.OrderByKey = w.Rand.IntN(2) == 0
	w.rules.SessionLock = w.Rand.IntN(5) == 0
	keys := 2 + w.Rand.Uint64N(20)
	for i := range w.skipped {
		w.skipped[i] = w.Rand.IntN(10) == 0
		if key := w.Rand.Uint64N(keys); key > 0 && !w.skipped[i] {
			w.keys[i] = key << 32 // all keys begin their search in the same slot
		}
	}
	w.unreadable.First = w.Rand.Int64N(3 * walkRecords)
	w.unreadable.Last = w.unreadable.First + w.Rand.Int64N(6)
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
		randomwalk.Step(4, "end a session", func() { w.endSession(worker) }).If(!w.calm),
		randomwalk.Step(3, "stop a worker", func() { w.stop(worker) }).If(!w.calm),
		randomwalk.Step(3, "change the leader", w.newLeader).If(!w.calm),
		randomwalk.Step(1, "let a record expire", func() { w.expired[w.Rand.IntN(walkRecords)] = true }).If(!w.calm),
		randomwalk.Step(2, "let the oldest records expire", w.expireOldest).If(!w.calm && w.Seed%3 == 0),
		randomwalk.Step(1, "let many records expire", func() {
			for offset := range w.Rand.Int64N(w.logEnd + 1) {
				w.expired[offset] = true
			}
		}).If(!w.calm && w.Seed%5 == 0),
		randomwalk.Step(2, "compact a key", w.compact).If(!w.calm && w.Seed%4 == 0),
		randomwalk.Step(2, "follow the compaction", w.markRemoved).If(w.Seed%4 == 0),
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
	limits := Limits{MaxRecords: 1 + w.Rand.Int64N(12), UpTo: w.logEnd}
	_, ok := w.q.NextFetchOffset(w.logEnd, &w.rules)
	_, hasExtra := w.q.NextExtra(w.logEnd, &w.rules)
	limits.Extra = hasExtra && w.Rand.IntN(2) == 0
	o := w.q.Acquirable(limits, &w.rules, nil)
	if ok != (len(o.Ranges) > 0 || o.NeedsKeys || o.Withheld) {
		w.Fatalf("NextFetchOffset says %t, but Acquirable returns %+v", ok, o)
	}
	if !ok && w.q.Limit(&w.rules) == "" {
		if ready := w.q.Jobs(0, w.logEnd, 1, func(s JobState) bool { return s == JobReady }); len(ready) > 0 {
			w.Fatalf("a fetch gets nothing without a reason, although %+v is ready", ready)
		}
	}
	if o.NeedsKeys {
		w.addKeys(o.KeysFrom)
		return
	}
	var ranges []LogRange
	left := o.MaxRecords
	for _, r := range o.Ranges {
		for offset := r.First; offset <= r.Last && left > 0; offset++ {
			ranges = append(ranges, LogRange{Range: Range{offset, offset}, Skip: w.skipped[offset], Expired: w.expired[offset]})
			if !w.skipped[offset] {
				left--
			}
		}
	}
	successors := w.findSuccessors(ranges)
	deliveries := w.q.Acquire(w.holder(worker), ranges, &w.rules, w.now)
	w.endSuccessors(ranges, successors)
	w.markAlone(worker)
	for _, d := range deliveries {
		w.checkExtra(d, limits.Extra)
		switch offset := d.First; {
		case w.skipped[offset]:
			w.Fatalf("offset %d is delivered, although it has no record", offset)
		case w.answered[offset]:
			w.Fatalf("record %d comes again, although its acknowledgement was answered", offset)
		case w.owner[offset] != 0 && w.now < w.lockEnd[offset]:
			w.Fatalf("record %d has two holders", offset)
		case w.now < w.notBefore[offset]:
			w.Fatalf("record %d comes %v before its wait is over", offset, w.notBefore[offset]-w.now)
		case w.rules.OrderByKey && w.unfinishedBefore(offset) >= 0:
			w.Fatalf("record %d passes record %d, which has its key", offset, w.unfinishedBefore(offset))
		case offset < w.logStart:
			w.Fatalf("delivery %+v, with the log start at %d", d, w.logStart)
		case d.Count >= w.rules.DeliveryLimit && d.Count > 2 && len(deliveries) > 1:
			w.Fatalf("the last attempt of record %d has company: %v", offset, deliveries)
		}
		w.owner[d.First], w.lockEnd[d.First] = w.holder(worker), w.newLockEnd()
		w.deliveryCount[d.First] = d.Count
		w.held[worker] = append(w.held[worker], d.First)
	}
}

// expireOldest applies the TTL without a fetch. A write may end while it reads the log.
func (w *walk) expireOldest() {
	w.q.FollowLogStart(w.logStart, &w.rules)
	o := w.q.Oldest(w.logEnd, &w.rules)
	if o.NeedsKeys {
		w.addKeys(o.KeysFrom)
	}
	var ranges []LogRange
	most := w.Rand.IntN(4)
	for _, r := range o.Ranges {
		for offset := r.First; offset <= r.Last && len(ranges) < most; offset++ {
			w.expired[offset] = true
			ranges = append(ranges, LogRange{Range: Range{offset, offset}, Skip: w.skipped[offset], Expired: true})
		}
	}
	successors := w.findSuccessors(ranges)
	w.write()
	w.q.ExpireRecords(ranges, &w.rules, w.now)
	w.endSuccessors(ranges, successors)
}

func (w *walk) newLockEnd() time.Duration {
	if w.rules.SessionLock {
		return Never
	}
	return w.now + w.rules.LockDuration
}

// addKeys reads some keys.
func (w *walk) addKeys(from int64) {
	var runs []KeyRun
	for end := min(w.logEnd, from+1+w.Rand.Int64N(30)); from < end; from = runs[len(runs)-1].Last + 1 {
		run := KeyRun{Range: Range{from, min(end-1, from+w.Rand.Int64N(8))}}
		switch {
		case from < w.unreadable.First:
			run.Last = min(run.Last, w.unreadable.First-1)
		case from <= w.unreadable.Last:
			run.Last, run.Unreadable = min(run.Last, w.unreadable.Last), true
		}
		if !run.Unreadable {
			run = w.readKeys(run.Range)
		}
		runs = append(runs, run)
	}
	w.q.Keys().AddKeys(runs, &w.rules)
}

// unfinishedBefore returns an earlier record with the same key that a new leader could deliver, or -1.
func (w *walk) unfinishedBefore(offset int64) int64 {
	for earlier := max(w.logStart, w.storedStart); earlier < offset && w.keys[offset] != 0; earlier++ {
		if w.keys[earlier] == w.keys[offset] && !w.compacted[earlier] && !w.stored[earlier].State.Final() {
			return earlier
		}
	}
	return -1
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
		answers = append(answers, answer{offset, kind, w.now + w.rules.Wait(w.deliveryCount[offset])})
	}
	if err := CheckAcks(acks, true); err != nil {
		w.Fatal(err)
	}
	w.q.Expire(&w.rules, w.now)
	start := w.q.Start()
	mustWrite, err := w.q.Acknowledge(w.holder(worker), acks, &w.rules, w.now)
	for _, a := range answers {
		switch {
		case w.owner[a.offset] != w.holder(worker) || w.lockEnd[a.offset] != Never:
		case a.kind != Renew: // the worker forgets the record, also if the acknowledgement fails
			w.lockEnd[a.offset] = w.now + w.rules.LockDuration
		case err != nil: // its job still runs
			w.held[worker] = append(w.held[worker], a.offset)
		}
	}
	if err != nil {
		return
	}
	for _, a := range answers {
		switch {
		case a.offset < start:
		case w.owner[a.offset] != w.holder(worker) || w.now >= w.lockEnd[a.offset]:
			w.Fatalf("record %d was acknowledged without its lock", a.offset)
		case a.kind == Renew:
			w.lockEnd[a.offset] = w.newLockEnd()
			w.held[worker] = append(w.held[worker], a.offset)
		case a.kind == Accept:
			w.accepted[a.offset] = true
		case a.kind == Release && w.deliveryCount[a.offset] >= w.rules.DeliveryLimit:
			w.guilty[a.offset] = true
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
			w.notBefore[a.offset] = a.notBefore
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
				w.stored[offset] = state.Batch{First: offset, Last: offset, State: b.State, Count: b.Count, Cause: b.Cause, DueMS: b.DueMS}
			}
		}
	}
}

func (w *walk) letters() {
	var offsets []int64
	for _, l := range w.q.DeadLetters(1 + w.Rand.IntN(5)) {
		if l.Cause == state.TTLExpired && !w.expired[l.Offset] {
			w.Fatalf("letter %+v has not expired", l)
		}
		if l.Cause != state.Rejected && l.Cause != state.TTLExpired && l.Count < w.rules.DeliveryLimit {
			w.Fatalf("letter %+v is below the limit", l)
		}
		w.checkGuilt(l)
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
	if w.Rand.IntN(10) == 0 {
		w.rules.OrderByKey = !w.rules.OrderByKey
	}
	w.q = New(loaded, &w.rules, w.now, origin)
	w.underWay, w.marked = nil, nil
	w.marks = [walkRecords]bool{}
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
	w.checkJobs()
	w.checkKeyIndex()
}

// checkJobs compares the list of jobs with the counts, and looks for records that wait for another key.
func (w *walk) checkJobs() {
	var listed [JobDead + 1]int64
	var unfinished [walkRecords]bool
	earlier := map[uint64]bool{}
	for _, job := range w.q.Jobs(0, w.q.End(), walkRecords, func(JobState) bool { return true }) {
		if unfinished[job.Offset] {
			w.Fatalf("the queue has record %d twice", job.Offset)
		}
		unfinished[job.Offset] = true
		listed[job.State]++
		key := w.keys[job.Offset]
		if w.unreadable.First <= job.Offset && job.Offset <= w.unreadable.Last {
			key = unknownKey
		}
		if job.State == JobBehindKey && (key == 0 || !earlier[key] && !w.q.NeedsWrite() && !w.q.Writing()) {
			w.Fatalf("record %d waits for no earlier one", job.Offset)
		}
		w.checkCountsForOrder(job)
		earlier[key] = true
	}
	if n := w.q.Counts(); n != (Counts{listed[JobReady], listed[JobAcquired], listed[JobWaiting], listed[JobDead], listed[JobBehindKey]}) {
		w.Fatalf("the counts are %+v, but the list has %v", n, listed)
	}
}
