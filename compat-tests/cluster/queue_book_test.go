package cluster

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// deliveryLimit is the default of share.delivery.count.limit.
const deliveryLimit = 5

// reachedLimit reports whether a letter has the count of a last delivery, or of the extra one that follows a lost one.
func reachedLimit(letter *kgo.Record) bool {
	count := headerOf(letter, "__dlq.errors.delivery.count")
	return count == fmt.Sprint(deliveryLimit) || count == fmt.Sprint(deliveryLimit+1)
}

// place is the partition and offset of a record.
type place struct {
	partition string
	offset    int64
}

func (p place) String() string { return fmt.Sprintf("offset %d of %s", p.offset, p.partition) }

// queueBook checks the deliveries of a share group.
//
// A record is finished when the response to its accept or reject has no error. It must not come again. But a
// delivery can reach a client late: it was delayed until its lock had expired, or it comes from a leader
// that does not know yet that it was replaced. The first has a lower delivery count, and the
// acknowledgement of the second fails. The book counts those. If the cluster has forgotten that a record was
// finished, the lag only ends when a member finishes it again, and the book reports that.
type queueBook struct {
	bad     func(format string, args ...any)
	records map[place]*queueRecord
	held    map[[2]string][]delivery // by member and partition: the deliveries whose acknowledgements are under way
	inTime  map[delivery]bool        // deliveries without a verb yet, which arrived before their record was finished
	latest  map[string]int64         // by partition: the highest finished offset
	counts  map[string]int

	lastError string // of an acknowledgement
}

type queueRecord struct {
	deliveries int
	accepted   bool     // a member has sent an accept, whatever the response was
	finalCount int64    // the highest count of a delivery for which a member has sent an accept or a reject
	finished   delivery // the zero value if it is not finished
}

type delivery struct {
	place
	member string
	count  int64
	verb   string
	late   bool // it arrived after the record was finished, and has no lower count
}

func (d delivery) final() bool { return d.verb == "accept" || d.verb == "reject" }

func newQueueBook(bad func(string, ...any)) *queueBook {
	return &queueBook{
		bad: bad, records: map[place]*queueRecord{}, held: map[[2]string][]delivery{}, inTime: map[delivery]bool{},
		latest: map[string]int64{}, counts: map[string]int{},
	}
}

func (q *queueBook) record(at place) *queueRecord {
	if q.records[at] == nil {
		q.records[at] = &queueRecord{}
	}
	return q.records[at]
}

func (q *queueBook) fetched(member string, at place, count int64) {
	if q.record(at).finished.member == "" {
		q.inTime[delivery{place: at, member: member, count: count}] = true
	}
}

func (q *queueBook) got(member string, at place, count int64, verb string) {
	if count < 1 || count > deliveryLimit+1 {
		q.bad("%s got %v with the delivery count %d", member, at, count)
	}
	q.fetched(member, at, count)
	r, d := q.record(at), delivery{place: at, member: member, count: count}
	inTime := q.inTime[d]
	if verb != "renew" { // the member reports the same delivery again when it accepts it
		delete(q.inTime, d)
		r.deliveries++
		q.counts["deliveries"]++
	}
	switch {
	case inTime:
	case count < r.finalCount:
		q.counts["late deliveries with a lower count"]++
	default:
		q.counts["late deliveries whose acknowledgement failed"]++ // or the test fails
		d.late = true
	}
	if d.verb = verb; d.final() {
		r.accepted, r.finalCount = r.accepted || verb == "accept", max(r.finalCount, count)
	}
	key := [2]string{member, at.partition}
	q.held[key] = append(q.held[key], d)
}

// confirmed returns the number of acknowledgements that the response confirms.
func (q *queueBook) confirmed(member, partition string) int {
	key := [2]string{member, partition}
	held := q.held[key]
	delete(q.held, key)
	for _, d := range held {
		q.counts["confirmed: "+d.verb]++
		switch r := q.records[d.place]; {
		case d.late:
			q.bad("%v came again: %s got delivery %d after the %s of delivery %d by %s was confirmed",
				d.place, member, d.count, r.finished.verb, r.finished.count, r.finished.member)
		case d.final() && r.finished.member == "":
			r.finished = d
			q.latest[partition] = max(q.latest[partition], d.offset)
		}
	}
	return len(held)
}

func (q *queueBook) unconfirmed(member, partition, err string) {
	q.lastError = member + ": " + err
	key := [2]string{member, partition}
	q.counts["unconfirmed acknowledgements"] += len(q.held[key])
	delete(q.held, key)
}

// checkOnce checks that each of the records that were sent was delivered and accepted exactly once.
func (q *queueBook) checkOnce(sent map[place]string) {
	if n := q.counts["unconfirmed acknowledgements"]; n > 0 {
		q.bad("%d acknowledgements failed, the last one at %s", n, q.lastError)
	}
	for at := range sent {
		if r := q.records[at]; r == nil || r.deliveries != 1 || r.finished.verb != "accept" || r.finished.count != 1 {
			q.bad("%v was not accepted once: %+v", at, r)
		}
	}
}

// checkLetters checks that each of the records that were sent is accepted or has a dead letter. A letter must be
// a dead letter of a record that was rejected, or that reached the delivery limit.
func (q *queueBook) checkLetters(sent map[place]string, letters []*kgo.Record) {
	dead := map[place]bool{}
	for _, l := range letters {
		at, err := placeOfLetter(l)
		count := headerOf(l, "__dlq.errors.delivery.count")
		switch value := sent[at]; {
		case err != nil || value != string(l.Value):
			q.bad("the letter of %v has the value %q, want %q", at, l.Value, value)
		case !strings.HasPrefix(value, "reject") && !reachedLimit(l):
			q.bad("%v (%s) has a letter after %s deliveries", at, value, count)
		}
		dead[at] = true
	}
	for at, value := range sent {
		if r := q.records[at]; !dead[at] && (r == nil || !r.accepted) {
			q.bad("%v (%s) is lost: it is neither accepted nor a dead letter: %+v", at, value, r)
		}
	}
	q.counts["records"], q.counts["dead letters"], q.counts["duplicate letters"] = len(sent), len(dead), len(letters)-len(dead)
}

// placeOfLetter returns the place of a letter's record.
func placeOfLetter(l *kgo.Record) (place, error) {
	offset, err := strconv.ParseInt(headerOf(l, "__dlq.errors.offset"), 10, 64)
	return place{headerOf(l, "__dlq.errors.topic") + "-" + headerOf(l, "__dlq.errors.partition"), offset}, err
}

// bookOf returns a book that has read events. They are separated by commas.
func bookOf(events string, waits ...int64) *groupBook {
	g := newGroupBook()
	g.jobs.waits = waits
	for event := range strings.SplitSeq(events, ",") {
		words := strings.Fields(event)
		g.note(words[0], words[1], words[2:])
	}
	return g
}

func expectFinding(t *testing.T, g *groupBook, events, want string) {
	t.Helper()
	if all := strings.Join(g.wrong, "\n"); (want == "") != (all == "") || !strings.Contains(all, want) {
		t.Errorf("%s: the book says %q, want %q", events, all, want)
	}
}

// TestGroupBookFinds plants violations in the events of a consumer group.
func TestGroupBookFinds(t *testing.T) {
	const begin = "a assigned t-0 t-1, a read t-0 0, a read t-0 1, "
	for events, want := range map[string]string{
		"a revoked t-0, b assigned t-0, b read t-0 1, b read t-0 2": "",
		"a killed, a assigned t-2, b assigned t-0 t-2":              "",
		"a revoked t-1, b assigned t-0":                             "t-0 has two owners, a and b",
		"b revoked t-0, c assigned t-0":                             "t-0 has two owners, a and c",
		"a closed, b assigned t-0, b read t-0 3":                    "skipped the offsets 2 to 2 of t-0",
		"a read t-1 1":                                              "skipped the offsets 0 to 0 of t-1",
		"a lost t-0 t-1":                                            "a has lost",
		"a failed UNSUPPORTED_VERSION":                              "a failed UNSUPPORTED_VERSION",
	} {
		expectFinding(t, bookOf(begin+events), events, want)
	}
}

// TestQueueBookFinds plants violations in the events and the dead letters of a share group.
func TestQueueBookFinds(t *testing.T) {
	sent := map[place]string{{"t-0", 0}: "accept 0", {"t-0", 1}: "reject 1"}
	letter := func(offset, count, value string) *kgo.Record {
		return relayRecord("", 0, "", []byte(value),
			"__dlq.errors.topic=t", "__dlq.errors.partition=0", "__dlq.errors.offset="+offset, "__dlq.errors.delivery.count="+count)
	}
	const good = "a got t-0 0 2 accept, a got t-0 1 1 reject, a confirmed t-0"
	rejected := letter("1", "1", "reject 1")
	for _, tt := range []struct {
		events  string
		letters []*kgo.Record
		want    string
	}{
		{good, []*kgo.Record{rejected, rejected}, ""},
		{good + ", b got t-0 0 1 accept, b confirmed t-0", []*kgo.Record{rejected}, ""},
		{good + ", b got t-0 0 2 accept, b unconfirmed t-0", []*kgo.Record{rejected}, ""},
		{"b got t-0 0 2 accept, b unconfirmed t-0, " + good, []*kgo.Record{rejected}, ""},
		{"a fetched t-0 0 3, " + good + ", a got t-0 0 3 accept, a confirmed t-0", []*kgo.Record{rejected}, ""},
		{good + ", a fetched t-0 0 3, a got t-0 0 3 accept, a confirmed t-0", []*kgo.Record{rejected}, "offset 0 of t-0 came again"},
		{"a fetched t-0 0 2, " + good + ", a got t-0 0 2 accept, a confirmed t-0", []*kgo.Record{rejected}, "offset 0 of t-0 came again"},
		{"a killed", []*kgo.Record{rejected, letter("0", "5", "accept 0")}, ""},
		{good + ", b got t-0 0 2 accept, b confirmed t-0", []*kgo.Record{rejected}, "offset 0 of t-0 came again"},
		{good + ", a got t-0 1 2 reject, a confirmed t-0", []*kgo.Record{rejected}, "offset 1 of t-0 came again"},
		{good, nil, "offset 1 of t-0 (reject 1) is lost"},
		{"a got t-0 1 1 reject", []*kgo.Record{rejected}, "offset 0 of t-0 (accept 0) is lost"},
		{"a got t-0 0 1 release, a confirmed t-0", []*kgo.Record{rejected}, "offset 0 of t-0 (accept 0) is lost"},
		{good, []*kgo.Record{letter("1", "1", "other")}, `has the value "other"`},
		{good, []*kgo.Record{rejected, letter("0", "4", "accept 0")}, "has a letter after 4 deliveries"},
		{"a got t-0 0 7 accept", []*kgo.Record{rejected}, "with the delivery count 7"},
	} {
		g := bookOf(tt.events)
		g.queue.checkLetters(sent, tt.letters)
		expectFinding(t, g, tt.events, tt.want)
	}
	for events, want := range map[string]string{
		"a got t-0 0 1 renew, a confirmed t-0, a got t-0 0 1 accept, a confirmed t-0": "",
		"a got t-0 0 1 accept, b got t-0 0 1 accept, a confirmed t-0":                 "was not accepted once",
		"a got t-0 0 2 accept, a confirmed t-0":                                       "was not accepted once",
		"a got t-0 0 1 accept, a unconfirmed t-0":                                     "1 acknowledgements failed",
		"a closed": "was not accepted once",
	} {
		g := bookOf(events)
		g.queue.checkOnce(map[place]string{{"t-0", 0}: "accept 0"})
		expectFinding(t, g, events, want)
	}
}
