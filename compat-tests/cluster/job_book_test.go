package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// jobBook checks the order by key and the waits of a share group.
//
//   - A job begins when its first delivery reaches a client.
//   - It has succeeded when a member has done it, and is about to send the accept.
//   - It has died when the dead letter topic has appended its letter.
//
// No job may begin before all earlier ones with its key have succeeded or died. An accept can fail, so these must
// not come again afterwards either. Only outdated deliveries may, as queueBook defines them. The last delivery of
// a job that has died at the delivery limit can be outdated, too.
//
// No retry may come before its wait is over. The wait counts from the moment before a confirmed release was sent.
// The member that has released the job is left out: it may have fetched the retry ahead, after its lock had expired.
type jobBook struct {
	bad     func(format string, args ...any)
	waits   []int64 // gracchus.retry.backoff.ms
	events  int
	jobs    map[place]*job
	arrived map[delivery]arrival  // deliveries without a verb yet
	held    map[string][]*heldJob // by member
	counts  map[string]int
}

// arrival is the moment at which a delivery has reached a client.
type arrival struct {
	event int // the position in the journal; 0 means never
	ms    int64
	early int64 // by how many ms it came before the end of its wait
}

type job struct {
	began      arrival
	succeeded  int   // the event
	lastValid  int   // the event at which the last delivery arrived that was not outdated
	count      int64 // the highest that has arrived
	finalCount int64 // as in queueRecord
	released   delivery
	dueMS      int64 // after this release
}

type heldJob struct {
	delivery
	arrival
	outdated bool
	sentMS   int64
}

func newJobBook(bad func(string, ...any), counts map[string]int) *jobBook {
	return &jobBook{bad: bad, jobs: map[place]*job{}, arrived: map[delivery]arrival{}, held: map[string][]*heldJob{}, counts: counts}
}

func (b *jobBook) fetched(d delivery, ms int64) {
	if _, known := b.arrived[d]; known {
		return
	}
	b.events++
	a := arrival{event: b.events, ms: ms}
	if b.jobs[d.place] == nil {
		b.jobs[d.place] = &job{began: a}
	}
	j := b.jobs[d.place]
	if j.dueMS > 0 && d.count > j.released.count && d.member != j.released.member {
		b.counts["retries whose wait was checked"]++
		a.early = j.dueMS - ms - 1 // the clocks round to milliseconds
	}
	j.count = max(j.count, d.count)
	b.arrived[d] = a
}

func (b *jobBook) got(d delivery, verb string, ms int64) {
	b.fetched(d, ms)
	j := b.jobs[d.place]
	h := &heldJob{delivery: d, arrival: b.arrived[d], outdated: d.count < j.finalCount}
	if verb != "renew" {
		delete(b.arrived, d)
	}
	if h.verb = verb; h.final() {
		j.finalCount = max(j.finalCount, d.count)
	}
	b.held[d.member] = append(b.held[d.member], h)
}

func (b *jobBook) acknowledging(member string, ms int64) {
	b.events++
	for _, h := range b.held[member] {
		h.sentMS = ms
		if j := b.jobs[h.place]; h.verb == "accept" && j.succeeded == 0 {
			j.succeeded = b.events
		}
	}
}

// responded ends a member's acknowledgements for a partition.
func (b *jobBook) responded(member, partition string, confirmed bool) {
	b.held[member] = slices.DeleteFunc(b.held[member], func(h *heldJob) bool {
		if h.partition == partition && confirmed && !h.outdated {
			b.confirm(h)
		}
		return h.partition == partition
	})
}

func (b *jobBook) confirm(h *heldJob) {
	j := b.jobs[h.place]
	j.lastValid = max(j.lastValid, h.event)
	if h.early > 0 {
		b.bad("%s got delivery %d of %v %d ms before its wait was over", h.member, h.count, h.place, h.early)
	}
	if h.verb == "release" && h.count == j.count && len(b.waits) > 0 {
		j.released, j.dueMS = h.delivery, h.sentMS+b.waits[min(int(h.count), len(b.waits))-1]
	}
}

// checkOrder checks the order of the committed records of a topic, and that no other record was delivered. The
// letters must have the time of their append.
func (b *jobBook) checkOrder(records, letters []*kgo.Record) {
	diedMS, atLimit := map[place]int64{}, map[place]bool{}
	for _, l := range slices.Backward(letters) {
		at, _ := placeOfLetter(l) // checkLetters reports the error
		diedMS[at] = l.Timestamp.UnixMilli()
		atLimit[at] = atLimit[at] || reachedLimit(l)
	}
	committed := map[place]bool{}
	first := map[[2]string]place{} // by partition and key: which of the later jobs has begun first
	for _, r := range slices.Backward(records) {
		at := place{partitionName(r.Topic, r.Partition), r.Offset}
		committed[at] = true
		if r.Key == nil {
			continue
		}
		key, j := [2]string{at.partition, string(r.Key)}, b.jobs[at]
		later := b.jobs[first[key]]
		if later != nil {
			b.counts["jobs whose order was checked"]++
			ms, dead := diedMS[at]
			switch {
			case !(dead && ms <= later.began.ms) && (j == nil || j.succeeded == 0 || j.succeeded > later.began.event):
				b.bad("%v began before %v with the key %q had succeeded or died", first[key], at, r.Key)
			case j != nil && j.lastValid > later.began.event && !atLimit[at]:
				b.bad("%v with the key %q came again after %v had begun", at, r.Key, first[key])
			}
		}
		if j != nil && (later == nil || j.began.event < later.began.event) {
			first[key] = at
		}
	}
	for at := range b.jobs {
		if !committed[at] {
			b.bad("%v was delivered, but is not committed", at)
		}
	}
}

// TestJobBookFinds plants violations of the order and of the waits. The offsets 0 and 1 have the same key.
func TestJobBookFinds(t *testing.T) {
	records := []*kgo.Record{{Topic: "t", Key: []byte("k")}, {Topic: "t", Offset: 1, Key: []byte("k")}, {Topic: "t", Offset: 2}, {Topic: "t", Offset: 3}}
	const (
		accepted = "a got t-0 0 2 accept 1, a acknowledging 2, "
		next     = "b got t-0 1 1 accept 50"
		released = "a got t-0 2 1 release 1, a acknowledging 10, a confirmed t-0, "
		passed   = "offset 1 of t-0 began before offset 0"
	)
	for _, tt := range []struct {
		events   string
		letterMS int64 // of offset 0
		want     string
	}{
		{accepted + next, 0, ""},
		{"a got t-0 3 1 accept 1, a got t-0 2 1 accept 1", 0, ""},
		{next, 0, passed},
		{"b got t-0 0 1 accept 1, " + next + ", b acknowledging 51", 0, passed},
		{"b fetched t-0 1 1 1, " + accepted + next, 0, passed},
		{"a got t-0 0 1 release 1, a acknowledging 2, " + next, 0, passed},
		{"a got t-0 0 1 reject 1, a acknowledging 2, " + next, 50, ""},
		{"a got t-0 0 1 reject 1, a acknowledging 2, " + next, 51, passed},
		{accepted + "a unconfirmed t-0, " + next + ", c got t-0 0 2 accept 60, c confirmed t-0", 0, "came again after offset 1"},
		{accepted + "a unconfirmed t-0, " + next + ", c got t-0 0 2 accept 60, c unconfirmed t-0", 0, ""},
		{accepted + "a unconfirmed t-0, " + next + ", c got t-0 0 1 accept 60, c confirmed t-0", 0, ""},
		{"a got t-0 4 1 accept 1", 0, "is not committed"},
		{released + "b got t-0 2 2 accept 110, b confirmed t-0", 0, ""},
		{released + "b got t-0 2 2 accept 100, b confirmed t-0", 0, "before its wait was over"},
		{released + "b fetched t-0 2 2 100, b got t-0 2 2 accept 110, b confirmed t-0", 0, "before its wait was over"},
		{released + "b got t-0 2 2 accept 100, b unconfirmed t-0", 0, ""},
	} {
		g := bookOf(tt.events, 100)
		var letters []*kgo.Record
		if tt.letterMS > 0 {
			letters = append(letters, relayRecord("", 0, "", nil, "__dlq.errors.topic=t", "__dlq.errors.partition=0", "__dlq.errors.offset=0"))
			letters[0].Timestamp = time.UnixMilli(tt.letterMS)
		}
		g.jobs.checkOrder(records, letters)
		expectFinding(t, g, tt.events, tt.want)
	}
}
