package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	relayPartitions = 2
	checkBackoff    = 300 * time.Millisecond // the shortest wait before a check
	largeValue      = 24_000                 // two of them are a batch out of which the relay moves pending records
)

// relayTopics are the topics of one round. Each transaction also writes a record to witness, an
// ordinary topic, which shows whether it was committed.
type relayTopics struct{ relay, orders, europe, checks, failed, witness string }

func newRelayTopics(round int) relayTopics {
	name := func(s string) string { return fmt.Sprint(s, "-", round) }
	return relayTopics{name("in"), name("orders"), name("europe"), name("checks"), name("failed"), name("witness")}
}

func (n relayTopics) names() []string {
	return []string{n.relay, n.orders, n.europe, n.checks, n.failed, n.witness}
}

// relayLoad is an idempotent producer, a transactional producer, and an instance that answers checks.
// The producers send about 100 messages and 300 KB per second.
type relayLoad struct {
	t       *testing.T
	cluster *harness.Cluster
	topics  relayTopics
	book    *relayBook
	lastDue time.Time // of the long timers
	values  []byte    // random bytes; each value is a part of them

	producer     *kgo.Client
	acknowledged atomic.Int64
	finishing    chan struct{}  // closed when the producers must stop, and the held messages get their decisions
	producing    sync.WaitGroup // the producers, and their records without an acknowledgement
	stopInstance func()
}

func startRelayLoad(t *testing.T, c *harness.Cluster, topics relayTopics, seed uint64, length time.Duration) *relayLoad {
	l := &relayLoad{
		t: t, cluster: c, topics: topics, book: &relayBook{}, lastDue: time.Now().Add(length),
		values: make([]byte, 2*largeValue), finishing: make(chan struct{}),
	}
	random := rand.New(rand.NewPCG(seed, 0))
	for i := range l.values {
		l.values[i] = byte(random.Uint32())
	}
	l.producer = client(t, c.Addrs(), append(impatient(), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	instance := client(t, c.Addrs(), append(impatient(), kgo.ConsumeTopics(topics.checks), kgo.FetchMaxWait(time.Second))...)
	var answering sync.WaitGroup
	answering.Go(func() { l.answerChecks(instance) })
	l.stopInstance = func() {
		instance.Close()
		answering.Wait()
		l.producer.Close()
	}
	l.producing.Go(func() { l.produce(random) })
	l.producing.Go(func() { l.transact(rand.New(rand.NewPCG(seed, 1))) })
	return l
}

// impatient returns the options of a client that does not wait long for a broker that is gone.
func impatient() []kgo.Opt {
	return []kgo.Opt{
		kgo.ProduceRequestTimeout(2 * time.Second), kgo.RequestTimeoutOverhead(2 * time.Second), kgo.DialTimeout(2 * time.Second),
		kgo.MetadataMaxAge(time.Second),
	}
}

// awaitProgress waits until more messages are acknowledged.
func (l *relayLoad) awaitProgress() {
	l.t.Helper()
	before := l.acknowledged.Load()
	upTo(time.Minute).Until(l.t, "the producer continues", func() bool { return l.acknowledged.Load() > before+30 })
}

// finish stops the producers, and waits until all that they have sent is acknowledged.
func (l *relayLoad) finish() {
	l.t.Helper()
	close(l.finishing)
	var done atomic.Bool
	go func() {
		l.producing.Wait()
		done.Store(true)
	}()
	upTo(2*time.Minute).Until(l.t, "the producers have finished", done.Load)
}

// sleep returns false if the producers must stop.
func (l *relayLoad) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-l.finishing:
	case <-l.t.Context().Done():
	}
	return false
}

// draw chooses a message.
func (l *relayLoad) draw(random *rand.Rand, large bool) *relayMessage {
	size := random.IntN(200)
	if large || random.IntN(8) == 0 {
		size = largeValue
	}
	m := &relayMessage{
		partition: random.Int32N(relayPartitions), value: l.values[random.IntN(largeValue):][:size],
		order: random.IntN(8) > 0, europe: random.IntN(2) == 0, sent: time.Now(),
	}
	short := time.Duration(1+random.IntN(3000)) * time.Millisecond
	switch n := random.IntN(100); {
	case n < 25:
	case n < 40:
		m.delay = short
	case n < 44:
		m.delay = max(time.Until(l.lastDue)-short, short).Truncate(time.Millisecond)
	case n < 54: // some of these are cancelled too late
		m.delay, m.decision, m.pause = short, "cancel", time.Duration(random.Int64N(int64(short*5/4)))
	case n < 55:
		m.delay, m.decision, m.pause = time.Hour, "cancel", time.Hour
	default:
		m.half, m.decision = true, []string{"commit", "commit", "rollback"}[random.IntN(3)]
		if random.IntN(4) == 0 {
			m.delay = short
		}
		switch {
		case n < 56:
			m.pause = time.Hour
		case n < 75:
			m.answerAt = 1 + random.IntN(3)
		default: // the producer and the instance may both decide
			m.pause, m.answerAt = short/6, random.IntN(2)
			m.both = m.answerAt > 0
		}
	}
	return m
}

// record enters a message into the book, and returns its record.
func (l *relayLoad) record(m *relayMessage) *kgo.Record {
	id := strconv.Itoa(l.book.add(m))
	headers, key := []string{"relay.id=" + id}, []string{"other", "us"}
	if m.order {
		key[0] = "order"
	}
	if m.europe && len(m.value)%2 == 0 {
		key[1] = "eu"
	} else if m.europe {
		headers = append(headers, "region=eu")
	}
	headers = append(headers, "relay.key="+strings.Join(key, "."))
	if m.half {
		headers = append(headers, "relay.action=half")
	}
	if m.delay > 0 && m.delay.Milliseconds()%2 == 0 {
		headers = append(headers, fmt.Sprint("relay.delay.ms=", m.delay.Milliseconds()))
	} else if m.delay > 0 {
		headers = append(headers, fmt.Sprint("relay.at.ms=", m.dueMS()))
	}
	return relayRecord(l.topics.relay, m.partition, id, m.value, headers...)
}

func (l *relayLoad) decision(m *relayMessage, partition int32, id string) *kgo.Record {
	l.book.update(func() {
		if m.decided.IsZero() {
			m.decided = time.Now()
		}
	})
	return relayRecord(l.topics.relay, partition, id, nil, "relay.action="+m.decision, "relay.id="+id)
}

// send sends a record with the idempotent producer, and reports whether it was acknowledged.
func (l *relayLoad) send(r *kgo.Record) bool {
	err := l.producer.ProduceSync(l.t.Context(), r).FirstErr()
	if err != nil {
		l.book.complain("message %s was not acknowledged: %v", r.Key, err)
	}
	return err == nil
}

// produce begins with enough large messages to fill a segment of each partition.
func (l *relayLoad) produce(random *rand.Rand) {
	for n := 0; n < 150 || n%4 > 0 || l.sleep(50*time.Millisecond); n++ {
		m := l.draw(random, n < 150)
		r := l.record(m)
		l.producing.Go(func() {
			if !l.send(r) {
				return
			}
			l.acknowledged.Add(1)
			if m.decision == "" || m.silent() {
				return
			}
			l.sleep(m.pause)
			if l.send(l.decision(m, m.partition, string(r.Key))) {
				l.book.update(func() { m.inTime = time.Now().UnixMilli() < m.dueMS() })
			}
		})
	}
}

// transact runs transactions, and aborts every third one. After an error it continues with a new
// client, which ends the open transaction. The last transaction has no error.
func (l *relayLoad) transact(random *rand.Rand) {
	var c *kgo.Client
	for n := 1; l.t.Context().Err() == nil && (l.sleep(150*time.Millisecond) || c == nil); n++ {
		var err error
		if c == nil {
			w := worker{brokers: l.cluster.Addrs(), id: "relay"}
			if c, err = kgo.NewClient(append(w.options(), impatient()...)...); err != nil {
				l.book.complain("the transactional client: %v", err)
				return
			}
		}
		if err = l.transaction(c, random, &relayTransaction{name: strconv.Itoa(n), commit: n%3 > 0}); err != nil {
			c.Close()
			c = nil
		}
	}
	if c != nil {
		c.Close()
	}
}

func (l *relayLoad) transaction(c *kgo.Client, random *rand.Rand, txn *relayTransaction) error {
	ctx, cancel := context.WithTimeout(l.t.Context(), endLimit)
	defer cancel()
	if err := c.BeginTransaction(); err != nil {
		return err
	}
	records := []*kgo.Record{{Topic: l.topics.witness, Key: []byte(txn.name)}}
	for len(records) < 4 {
		if m := l.draw(random, false); m.decision == "" || m.silent() {
			m.transaction = txn
			records = append(records, l.record(m))
		}
	}
	if err := c.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	txn.ending = time.Now()
	err := c.EndTransaction(ctx, kgo.TransactionEndTry(txn.commit))
	txn.ended = err == nil
	return err
}

// answerChecks answers checks until the client is closed. It says nothing to the checks before a
// message's answerAt.
func (l *relayLoad) answerChecks(c *kgo.Client) {
	for {
		fetches := c.PollFetches(l.t.Context())
		if fetches.IsClientClosed() || l.t.Context().Err() != nil {
			return
		}
		fetches.EachRecord(func(r *kgo.Record) {
			number, _ := strconv.Atoi(headerOf(r, "relay.check"))
			if m := l.book.find(r); m != nil && m.answerAt > 0 && number >= m.answerAt {
				partition, _ := sourceOf(r)
				c.Produce(l.t.Context(), l.decision(m, partition, headerOf(r, "relay.id")), nil)
			}
		})
	}
}
