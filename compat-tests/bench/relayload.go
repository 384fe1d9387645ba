package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	messageBytes = 1 << 10
	cpuPer100k   = "cpu s/100,000"
	lateP99      = "late p99 ms"
	earlyShare   = "early %" // only of peers: an early timer of ours fails the scenario
)

// relayLoad describes messages that are produced, forwarded and consumed.
type relayLoad struct {
	messages int
	senders  int           // each has its own connection
	batch    int           // messages that a sender sends before it waits for their acknowledgements
	targets  int           // each target gets every message
	half     bool          // each message is a half message, and a commit follows
	delay    time.Duration // each message is a timer, due after a random time between this and twice this
	rate     int           // messages a second; 0 means as fast as possible
}

// plain returns the load that sends the same batches straight to one ordinary topic.
func (l relayLoad) plain() relayLoad {
	return relayLoad{messages: l.messages, senders: l.senders, batch: l.batch}
}

func (l relayLoad) values(cpu time.Duration) Values {
	return Values{cpuPer100k: cpu.Seconds() * 1e5 / float64(l.messages)}
}

// The routing key of all messages, and the patterns of the targets. Each pattern matches it.
const routingKey = "order.paid.eu"

var patterns = []string{"#", "order.#", "order.*.eu"}

// message returns a value that begins with its number and its due time in Unix ms.
func message(values [][]byte, number int, dueMS int64) []byte {
	value := slices.Clone(values[number%len(values)])
	binary.BigEndian.PutUint64(value, uint64(number))
	binary.BigEndian.PutUint64(value[8:], uint64(dueMS))
	return value
}

// arrivals checks that one target gets each message once, and no timer early.
type arrivals struct {
	seen    []bool
	missing int
	lateMS  []float64 // of timers
}

func newArrivals(messages int) *arrivals {
	return &arrivals{seen: make([]bool, messages), missing: messages}
}

func (a *arrivals) add(value []byte, now time.Time) error {
	if len(value) != messageBytes {
		return fmt.Errorf("a message has %d bytes, want %d", len(value), messageBytes)
	}
	number, dueMS := binary.BigEndian.Uint64(value), int64(binary.BigEndian.Uint64(value[8:]))
	switch {
	case number >= uint64(len(a.seen)):
		return fmt.Errorf("message %d was not sent", number)
	case a.seen[number]:
		return fmt.Errorf("message %d arrived twice", number)
	}
	a.seen[number] = true
	a.missing--
	if dueMS != 0 {
		late := now.Sub(time.UnixMilli(dueMS))
		if late < 0 {
			return fmt.Errorf("timer %d arrived %v early", number, -late)
		}
		a.lateMS = append(a.lateMS, late.Seconds()*1e3)
	}
	return nil
}

// relayTopics are the topics of one turn. Without a relay topic, in is the only target.
type relayTopics struct {
	in      string
	targets []string
	others  []string // the failed topic and the check topic
}

// createRelay creates a relay topic with routes to new targets. Each topic has one partition.
func createRelay(b *bench, c cluster, targets int, more map[string]string) (relayTopics, error) {
	name := b.topic()
	t := relayTopics{in: name + "-in"}
	if targets == 0 {
		t.targets = []string{t.in}
		return t, createTopics(c.addr(), 1, t.in)
	}
	t.others = []string{name + "-failed", name + "-checks"}
	settings := map[string]*string{"gracchus.relay.enable": new("true"), "gracchus.relay.failed.topic": &t.others[0], "gracchus.relay.check.topic": &t.others[1]}
	for i, pattern := range patterns[:targets] {
		t.targets = append(t.targets, fmt.Sprintf("%s-out-%d", name, i))
		settings["gracchus.relay.route."+t.targets[i]] = &pattern
	}
	for setting, value := range more {
		settings[setting] = &value
	}
	named := slices.Concat(t.targets, t.others)
	if err := createTopics(c.addr(), 1, named...); err != nil {
		return t, err
	}
	if err := c.untilLed(named...); err != nil {
		return t, err
	}
	err := withAdmin(c.addr(), func(ctx context.Context, admin *kadm.Client) error {
		_, err := admin.CreateTopic(ctx, 1, -1, settings, t.in)
		return err
	})
	if err != nil {
		return t, err
	}
	return t, c.untilLed(t.in)
}

func relayOnce(b *bench, c cluster, l relayLoad) (Values, error) {
	topics, err := createRelay(b, c, l.targets, nil)
	if err != nil {
		return nil, fmt.Errorf("create the topics: %w", err)
	}
	measured, err := relayTurn(b, c, topics, l)
	if err != nil {
		return nil, err
	}
	if err := topics.haveOnly(c, l.messages); err != nil {
		return nil, err
	}
	for _, topic := range slices.Compact(slices.Concat([]string{topics.in}, topics.targets, topics.others)) {
		if err := b.drop(c, topic); err != nil {
			return nil, err
		}
	}
	return measured, nil
}

func relayTurn(b *bench, c cluster, topics relayTopics, l relayLoad) (Values, error) {
	release, err := backFreeMemory(int64(2+l.targets)*int64(l.messages)*messageBytes + b.scale.spare)
	if err != nil {
		return nil, err
	}
	defer release()
	if l.rate > 0 {
		defer holdGarbage()()
	}
	values := b.payload.values(messageBytes)
	ctx, cancel := context.WithTimeout(context.Background(), loadLimit)
	defer cancel()
	arrived := make([]*arrivals, len(topics.targets))
	cpu, err := c.spent(func() error {
		return together(len(arrived)+l.senders, func(i int) (err error) {
			if i < len(arrived) {
				arrived[i], err = receiveAll(ctx, c.addr(), topics.targets[i], l.messages)
			} else {
				err = l.send(ctx, c.addr(), topics.in, i-len(arrived), values)
			}
			if err != nil {
				cancel()
			}
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	measured := l.values(cpu)
	if late := arrived[0].lateMS; l.rate > 0 {
		slices.Sort(late)
		measured[lateP99] = percentile(late, 0.99)
	}
	return measured, nil
}

// haveOnly fails if a target has more records than the messages, or if the failed topic has any.
func (t relayTopics) haveOnly(c cluster, messages int) error {
	want := map[string]int{}
	for _, target := range t.targets {
		want[target] = messages
	}
	if len(t.others) > 0 {
		want[t.others[0]] = 0
	}
	return withAdmin(c.addr(), func(ctx context.Context, admin *kadm.Client) error {
		ends, err := admin.ListEndOffsets(ctx, slices.Concat(t.targets, t.others)...)
		if err = errors.Join(err, ends.Error()); err != nil {
			return err
		}
		for topic, n := range want {
			if end, _ := ends.Lookup(topic, 0); end.Offset != int64(n) {
				return fmt.Errorf("%s has %d records, want %d", topic, end.Offset, n)
			}
		}
		return nil
	})
}

// send sends the share of one sender. It waits for the acknowledgement of each batch.
func (l relayLoad) send(ctx context.Context, addr, topic string, sender int, values [][]byte) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ManualFlushing())
	if err != nil {
		return err
	}
	defer client.Close()
	begin := time.Now()
	for first := sender * l.batch; first < l.messages; first += l.senders * l.batch {
		if l.rate > 0 {
			time.Sleep(time.Until(begin.Add(time.Duration(first) * time.Second / time.Duration(l.rate))))
		}
		var batch, commits []*kgo.Record
		for number := first; number < min(first+l.batch, l.messages); number++ {
			r, dueMS := &kgo.Record{Key: []byte(routingKey)}, int64(0)
			if l.delay > 0 {
				dueMS = time.Now().Add(l.delay + rand.N(l.delay)).UnixMilli()
				r.Headers = []kgo.RecordHeader{numberHeader("relay.at.ms", dueMS)}
			}
			if l.half {
				r.Headers = append(r.Headers, action("half", number)...)
				commits = append(commits, &kgo.Record{Key: r.Key, Headers: action("commit", number)})
			}
			r.Value = message(values, number, dueMS)
			batch = append(batch, r)
		}
		for _, records := range [][]*kgo.Record{batch, commits} {
			if err := sendBatch(ctx, client, records); err != nil {
				return fmt.Errorf("produce to %s: %w", topic, err)
			}
		}
	}
	return nil
}

func numberHeader(name string, n int64) kgo.RecordHeader {
	return kgo.RecordHeader{Key: name, Value: strconv.AppendInt(nil, n, 10)}
}

func action(verb string, id int) []kgo.RecordHeader {
	return []kgo.RecordHeader{{Key: "relay.action", Value: []byte(verb)}, numberHeader("relay.id", int64(id))}
}

func sendBatch(ctx context.Context, client *kgo.Client, records []*kgo.Record) error {
	var first kgo.FirstErrPromise
	for _, r := range records {
		client.Produce(ctx, r, first.Promise())
	}
	if err := client.Flush(ctx); err != nil {
		return err
	}
	return first.Err()
}

// receiveAll reads a topic until each message has arrived.
func receiveAll(ctx context.Context, addr, topic string, messages int) (*arrivals, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(0)}}))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	a := newArrivals(messages)
	for a.missing > 0 {
		fetches := client.PollFetches(ctx)
		now := time.Now()
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("%s lacks %d messages: %w", topic, a.missing, err)
		}
		for r := range fetches.RecordsAll() {
			if err := a.add(r.Value, now); err != nil {
				return nil, fmt.Errorf("%s: %w", topic, err)
			}
		}
	}
	return a, nil
}
