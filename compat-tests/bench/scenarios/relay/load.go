package relay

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

	"github.com/gracchus-mq/gracchus/compat-tests/bench/noise"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/payload"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

const (
	lateP99    = "late p99 ms"
	earlyShare = "early %" // only of peers: an early timer of ours fails the scenario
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

func (l relayLoad) values(cpu time.Duration) results.Values {
	return results.Values{results.CPUPer100k: cpu.Seconds() * 1e5 / float64(l.messages)}
}

// The routing key of all messages, and the patterns of the targets. Each pattern matches it.
const routingKey = "order.paid.eu"

var patterns = []string{"#", "order.#", "order.*.eu"}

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
	if len(value) != payload.MessageBytes {
		return fmt.Errorf("a message has %d bytes, want %d", len(value), payload.MessageBytes)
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
func createRelay(b *runner.Bench, c runner.Cluster, targets int, more map[string]string) (relayTopics, error) {
	name := b.Topic()
	t := relayTopics{in: name + "-in"}
	if targets == 0 {
		t.targets = []string{t.in}
		return t, setup.CreateTopics(c.Addr(), 1, t.in)
	}
	t.others = []string{name + "-failed", name + "-checks"}
	settings := map[string]*string{"gracchus.relay.enable": new("true"), "gracchus.relay.failed.topic": &t.others[0],
		"gracchus.relay.check.topic": &t.others[1]}
	for i, pattern := range patterns[:targets] {
		t.targets = append(t.targets, fmt.Sprintf("%s-out-%d", name, i))
		settings["gracchus.relay.route."+t.targets[i]] = &pattern
	}
	for setting, value := range more {
		settings[setting] = &value
	}
	named := slices.Concat(t.targets, t.others)
	if err := setup.CreateTopics(c.Addr(), 1, named...); err != nil {
		return t, err
	}
	if err := c.UntilLed(named...); err != nil {
		return t, err
	}
	err := setup.WithAdmin(c.Addr(), func(ctx context.Context, admin *kadm.Client) error {
		_, err := admin.CreateTopic(ctx, 1, -1, settings, t.in)
		return err
	})
	if err != nil {
		return t, err
	}
	return t, c.UntilLed(t.in)
}

func relayOnce(b *runner.Bench, c runner.Cluster, l relayLoad) (results.Values, error) {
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
		if err := b.Drop(c, topic); err != nil {
			return nil, err
		}
	}
	return measured, nil
}

func relayTurn(b *runner.Bench, c runner.Cluster, topics relayTopics, l relayLoad) (results.Values, error) {
	release, err := noise.BackFreeMemory(int64(2+l.targets)*int64(l.messages)*payload.MessageBytes + b.Scale.Spare)
	if err != nil {
		return nil, err
	}
	defer release()
	if l.rate > 0 {
		defer noise.HoldGarbage()()
	}
	values := b.Payload.Values(payload.MessageBytes)
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	arrived := make([]*arrivals, len(topics.targets))
	cpu, err := c.Spent(func() error {
		return parallel.Run(len(arrived)+l.senders, func(i int) (err error) {
			if i < len(arrived) {
				arrived[i], err = receiveAll(ctx, c.Addr(), topics.targets[i], l.messages)
			} else {
				err = l.send(ctx, c.Addr(), topics.in, i-len(arrived), values)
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
		measured[lateP99] = results.Percentile(late, 0.99)
	}
	return measured, nil
}

// haveOnly fails if a target has more records than the messages, or if the failed topic has any.
func (t relayTopics) haveOnly(c runner.Cluster, messages int) error {
	want := map[string]int{}
	for _, target := range t.targets {
		want[target] = messages
	}
	if len(t.others) > 0 {
		want[t.others[0]] = 0
	}
	return setup.WithAdmin(c.Addr(), func(ctx context.Context, admin *kadm.Client) error {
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
			r.Value = payload.Message(values, number, dueMS)
			batch = append(batch, r)
		}
		for _, records := range [][]*kgo.Record{batch, commits} {
			if err := workload.SendBatch(ctx, client, records); err != nil {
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
