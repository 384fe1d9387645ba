package clusters

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/payload"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
)

const (
	mixRate       = 5000    // records a second
	mixValue      = 1 << 10 // bytes
	mixKeys       = 10_000
	mixCompacted  = 10 // every tenth record goes to the compacted topic
	mixPartitions = 6  // of the other topic
	mixProducers  = 2
	mixGroups     = 2
	mixMembers    = 2 // of each group
)

// mixLoad has idempotent producers with lz4, and consumer groups that read all records. The clients have franz-go's
// defaults, so a producer lingers for 10 ms.
type mixLoad struct {
	events, states       string // topics; states is compacted
	payload              [][]byte
	producers, consumers []*kgo.Client
	polling              sync.WaitGroup
	sent                 int
	arrivals             *mixArrivals
}

// openMixLoad creates the topics, and returns after a first turn, in which the groups form.
func openMixLoad(b *runner.Bench, c runner.Cluster, connect ...kgo.Opt) (*mixLoad, error) {
	l := &mixLoad{events: b.Topic(), states: b.Topic(), payload: b.Payload.Values(mixValue), arrivals: newMixArrivals(mixGroups)}
	compacted := map[string]string{"cleanup.policy": "compact", "segment.ms": "3000"}
	if err := errors.Join(setup.CreateTopics(c.Addr(), mixPartitions, l.events),
		setup.CreateTopicWith(c.Addr(), len(c), l.states, compacted)); err != nil {
		return nil, err
	}
	if err := c.UntilLed(l.events, l.states); err != nil {
		return nil, err
	}
	err := l.connect(setup.Numbered(b.Group(), mixGroups), connect)
	if err == nil {
		_, err = l.run(func() error { time.Sleep(b.Scale.Latency); return nil })
	}
	if err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

func (l *mixLoad) connect(groups []string, opts []kgo.Opt) error {
	opts = slices.Clip(opts)
	for range mixProducers {
		client, err := kgo.NewClient(append(opts, kgo.ProducerBatchCompression(kgo.Lz4Compression()))...)
		if err != nil {
			return err
		}
		l.producers = append(l.producers, client)
	}
	for i := range mixGroups * mixMembers {
		client, err := kgo.NewClient(append(opts, kgo.ConsumerGroup(groups[i%mixGroups]), kgo.ConsumeTopics(l.events, l.states))...)
		if err != nil {
			return err
		}
		l.consumers = append(l.consumers, client)
		l.polling.Go(func() { l.poll(client, i%mixGroups) })
	}
	return nil
}

// poll consumes until the client is closed. The client recovers from the errors of a restart. If not, records are missing.
func (l *mixLoad) poll(client *kgo.Client, group int) {
	for {
		fetches := client.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}
		now := time.Now()
		fetches.EachRecord(func(r *kgo.Record) {
			l.arrivals.add(group, int(binary.BigEndian.Uint64(r.Value)), now.Sub(time.Unix(0, int64(binary.BigEndian.Uint64(r.Value[8:])))))
		})
	}
}

// run produces while a function runs, and waits until each group has each record. It returns the sorted latencies in ms.
func (l *mixLoad) run(meanwhile func() error) ([]float64, error) {
	stop := parallel.InBackground(l.produce)
	defer stop() // also if meanwhile panics
	if err := errors.Join(meanwhile(), stop()); err != nil {
		return nil, err
	}
	return l.arrivals.await(l.sent, timeout.Load)
}

// produce sends records at their due times until the context ends, and at least one.
func (l *mixLoad) produce(running context.Context) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Admin)
	defer cancel()
	var acknowledged kgo.FirstErrPromise
	for i, begin := 0, time.Now(); i == 0 || running.Err() == nil; i++ {
		due := begin.Add(time.Duration(i) * time.Second / mixRate)
		time.Sleep(time.Until(due))
		r := &kgo.Record{Topic: l.events, Key: strconv.AppendInt(nil, int64(l.sent%mixKeys), 10),
			Value: payload.Message(l.payload, l.sent, due.UnixNano())}
		if l.sent%mixCompacted == 0 { // a key comes again after 20 s, so the groups get a record before the cleaner removes it
			r.Topic, r.Key = l.states, strconv.AppendInt(nil, int64(l.sent/mixCompacted%mixKeys), 10)
		}
		l.producers[l.sent%mixProducers].Produce(ctx, r, acknowledged.Promise())
		l.sent++
	}
	return acknowledged.Err()
}

// storedOnce fails unless the topics have grown by exactly the sent records.
func (l *mixLoad) storedOnce(c runner.Cluster) error {
	stored, err := setup.RecordsIn(c.Addr(), l.events, l.states)
	if err == nil && stored[0]+stored[1] != int64(l.sent) {
		err = fmt.Errorf("%d records were acknowledged, but the topics have grown by %d", l.sent, stored[0]+stored[1])
	}
	return err
}

func (l *mixLoad) close() {
	for _, client := range slices.Concat(l.producers, l.consumers) {
		l.polling.Go(client.Close)
	}
	l.polling.Wait()
}
