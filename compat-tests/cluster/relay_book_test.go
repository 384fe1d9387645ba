package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// relayMessage is what the test knows about a message. Its key and its id are its index in the book.
type relayMessage struct {
	partition     int32
	value         []byte
	order, europe bool // whether it matches the routes to these targets
	sent          time.Time
	delay         time.Duration
	half          bool
	transaction   *relayTransaction

	decision string        // commit, rollback, cancel, or none
	pause    time.Duration // between the acknowledgement and the producer's decision
	answerAt int           // the first check that the instance answers; 0 means none
	both     bool          // the producer decides although the instance answers

	// The book's mutex guards these.
	decided time.Time // when the first decision was sent
	inTime  bool      // the producer's decision was acknowledged before the due time
}

// dueMS is exact for relay.at.ms. With relay.delay.ms, the message is due a little later.
func (m *relayMessage) dueMS() int64 { return m.sent.Add(m.delay).UnixMilli() }

func (m *relayMessage) silent() bool { return m.answerAt > 0 && !m.both }

func (m *relayMessage) aborted() bool { return m.transaction != nil && !m.transaction.committed }

// earliestMS returns the time before which no forwarded record may exist.
func (m *relayMessage) earliestMS() int64 {
	ms := m.dueMS()
	if m.half {
		ms = max(ms, m.decided.UnixMilli())
	}
	if m.transaction != nil {
		ms = max(ms, m.transaction.ending.UnixMilli())
	}
	return ms
}

func (m *relayMessage) kind() string {
	switch {
	case m.aborted():
		return "in an aborted transaction"
	case m.transaction != nil:
		return "in a committed transaction"
	case m.silent():
		return "half, " + m.decision + " after a check"
	case m.half:
		return "half, " + m.decision
	case m.decision != "":
		return "timer with cancel"
	case m.delay > 0:
		return "timer"
	}
	return "plain"
}

type relayTransaction struct {
	name      string
	commit    bool      // what the producer wants
	ending    time.Time // when it began to commit or abort
	ended     bool      // without an error
	committed bool      // see relayBook.settle
}

// relayBook has all messages of a round.
type relayBook struct {
	mu       sync.Mutex
	messages []*relayMessage
	wrong    []string
}

func (b *relayBook) update(change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
}

func (b *relayBook) add(m *relayMessage) (id int) {
	b.update(func() { id, b.messages = len(b.messages), append(b.messages, m) })
	return id
}

func (b *relayBook) complain(format string, args ...any) {
	b.update(func() { b.wrong = append(b.wrong, fmt.Sprintf(format, args...)) })
}

// find returns the message of a forwarded record, or nil.
func (b *relayBook) find(r *kgo.Record) (m *relayMessage) {
	b.update(func() {
		if id, err := strconv.Atoi(string(r.Key)); err == nil && id >= 0 && id < len(b.messages) {
			m = b.messages[id]
		}
	})
	return m
}

// settle notes which transactions were committed. After an error, only their witnesses tell.
func (b *relayBook) settle(witnesses []*kgo.Record) {
	committed := map[string]bool{}
	for _, r := range witnesses {
		committed[string(r.Key)] = true
	}
	for _, m := range b.messages {
		if txn := m.transaction; txn != nil {
			if txn.committed = committed[txn.name]; txn.committed != txn.commit && (txn.ended || txn.committed) {
				b.complain("transaction %s: its producer has ended it with commit=%v, but its witness says the opposite", txn.name, txn.commit)
			}
		}
	}
}

// relayOutput has the records of the topics that the relay writes to.
type relayOutput struct{ orders, europe, checks, failed []*kgo.Record }

// check returns the violations of these rules. Call it after the load has ended.
//
//   - Each committed message is in each of its targets once, with its value. Without a target, it is
//     failed as unrouted, once.
//   - No aborted, rolled-back or cancelled message is anywhere. A cancel that was not acknowledged before
//     the due time may be failed as unknown-id instead.
//   - No forwarded record is older than its due time, its commit, or the end of its transaction.
//   - Messages without a delay and a decision keep their order.
//   - The checks of a half message have the numbers 1, 2, and so on, each once, with a wait before each.
//   - Nothing else is in these topics.
func (b *relayBook) check(found relayOutput) []string {
	wrong := slices.Clone(b.wrong)
	bad := func(format string, args ...any) { wrong = append(wrong, fmt.Sprintf(format, args...)) }
	places, checks := map[*relayMessage][]string{}, map[*relayMessage][]*kgo.Record{}
	for i, records := range [][]*kgo.Record{found.orders, found.europe, found.checks, found.failed} {
		last := map[[2]int32]int64{} // source offset, by the partitions of the source and the target
		for _, r := range records {
			m, place := b.find(r), []string{"orders", "europe", "checks", headerOf(r, "relay.error")}[i]
			switch {
			case m == nil || place != "unknown-id" && !bytes.Equal(r.Value, m.value):
				bad("%s has a record with the key %q and a value that nobody has sent", place, r.Key)
				continue
			case place == "checks":
				checks[m] = append(checks[m], r)
				continue
			}
			places[m] = append(places[m], place)
			if early := m.earliestMS() - r.Timestamp.UnixMilli(); early > 0 {
				bad("message %s (%s) is in %s %d ms early", r.Key, m.kind(), place, early)
			}
			if partition, offset := sourceOf(r); m.delay == 0 && !m.half {
				way := [2]int32{partition, r.Partition}
				if offset < last[way] {
					bad("message %s from offset %d is in %s after the one from offset %d", r.Key, offset, place, last[way])
				}
				last[way] = offset
			}
		}
	}
	for id, m := range b.messages {
		if want := m.places(slices.Contains(places[m], "unknown-id")); !slices.Equal(places[m], want) {
			bad("message %d (%s, sent to partition %d at %s) is in %q, want %q", id, m.kind(), m.partition, m.sent.Format("15:04:05.000"), places[m], want)
		}
		if problem := m.checkChecks(checks[m]); problem != "" {
			bad("message %d (%s) %s", id, m.kind(), problem)
		}
	}
	return wrong
}

// places returns where the forwarded records of a message must be.
func (m *relayMessage) places(decisionFailed bool) (places []string) {
	tooLate := m.decision == "cancel" && !m.inTime && decisionFailed
	if m.aborted() || m.decision == "rollback" || m.decision == "cancel" && !tooLate {
		return nil
	}
	if m.order {
		places = append(places, "orders")
	}
	if m.europe {
		places = append(places, "europe")
	}
	if len(places) == 0 {
		places = append(places, "unrouted")
	}
	if tooLate {
		places = append(places, "unknown-id")
	}
	return places
}

// checkChecks returns what is wrong with the checks of a message.
func (m *relayMessage) checkChecks(checks []*kgo.Record) string {
	switch {
	case (!m.half || m.aborted()) && len(checks) > 0:
		return "has a check"
	case m.silent() && !m.aborted() && len(checks) < m.answerAt:
		return fmt.Sprintf("has only %d of %d checks", len(checks), m.answerAt)
	}
	previous := m.sent
	for i, r := range checks {
		if number := headerOf(r, "relay.check"); number != strconv.Itoa(i+1) {
			return fmt.Sprintf("has check %s in the place of check %d", number, i+1)
		}
		if r.Timestamp.UnixMilli() < previous.Add(checkBackoff).UnixMilli() {
			return fmt.Sprintf("has check %d after only %v", i+1, r.Timestamp.Sub(previous))
		}
		previous = r.Timestamp
	}
	return ""
}

// sourceOf returns the position of a forwarded record's original.
func sourceOf(r *kgo.Record) (partition int32, offset int64) {
	_, position, _ := strings.Cut(headerOf(r, "relay.source"), ":")
	fmt.Sscanf(position, "%d:%d", &partition, &offset)
	return partition, offset
}
