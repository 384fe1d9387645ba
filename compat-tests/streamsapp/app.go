// Package streamsapp runs a Kafka Streams application for tests, and checks its results.
//
// The application, Counter.java, counts words with exactly_once_v2. Subtopology 0 reads the input, and writes to a repartition topic.
// Subtopology 1 counts in a RocksDB store, and writes each new count to the output with the id of the input record.
package streamsapp

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// Partitions is the number of partitions that the input needs. Each of the two subtopologies has so many tasks.
const Partitions = 3

// Words are the values of the input. Each partition of the repartition topic gets some of them.
var Words = []string{"ant", "bee", "cat", "dog", "eel", "fox", "gnu", "hen", "ibis", "jay", "koi", "lark"}

// patience limits each wait. It is long, because a JVM on a busy machine is slow.
const patience = 3 * time.Minute

// App is the application on one cluster. The test creates its input and its output.
type App struct {
	ID          string // application.id, which is also the name of the group
	Brokers     []string
	Protocol    string            // group.protocol: streams or classic
	SecondStore bool              // changes the topology: subtopology 1 gets another store, and keeps its counts
	Join        Join              // changes the topology: the words pass a join before they are counted
	Properties  map[string]string // more settings of Kafka Streams
}

// Join is a kind of join. It does not change the counts.
type Join string

const (
	// TableJoin joins the words with the topic Table, in a topology of 13 subtopologies. Ten of them only read IdleInputs.
	TableJoin Join = "table"
	// StreamsJoin joins two repartition topics that both have the words of the input.
	StreamsJoin Join = "streams"
)

// Table returns the name of the topic that TableJoin reads as a table.
func (a App) Table() string { return a.ID + "-table" }

// IdleInputs returns the names of the other topics that TableJoin reads.
func (a App) IdleInputs() (names []string) {
	for i := range 10 {
		names = append(names, fmt.Sprint(a.Input(), "-", i))
	}
	return names
}

// Input returns the name of the source topic.
func (a App) Input() string { return a.ID + "-input" }

// Output returns the name of the topic with the counts.
func (a App) Output() string { return a.ID + "-output" }

// Repartition returns the name of the repartition topic.
func (a App) Repartition() string { return a.ID + "-words-repartition" }

// Changelog returns the name of the topic that backs the counts.
func (a App) Changelog() string { return a.ID + "-counts-changelog" }

// BrokerProperties make streams groups react quickly, and end the transactions of killed instances soon. Kafka 4.3.1 accepts them, too.
func BrokerProperties(session time.Duration) []string {
	return []string{
		"group.streams.min.heartbeat.interval.ms=100", "group.streams.heartbeat.interval.ms=500", "group.streams.assignment.interval.ms=100",
		"group.streams.min.session.timeout.ms=1000", fmt.Sprint("group.streams.session.timeout.ms=", session.Milliseconds()),
		"group.streams.initial.rebalance.delay.ms=500", "transaction.abort.timed.out.transaction.cleanup.interval.ms=1000",
	}
}

// StandbySetting is the group's setting for one standby of each stateful task. With the classic protocol, the instances ask for it.
const StandbySetting = "streams.num.standby.replicas=1"

func (a App) client(t harness.TB, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(slices.Concat([]kgo.Opt{
		kgo.SeedBrokers(a.Brokers...), kgo.MetadataMinAge(100 * time.Millisecond), kgo.MetadataMaxAge(2 * time.Second),
		kgo.UnknownTopicRetries(-1), kgo.AlwaysRetryEOF(), kgo.RequestTimeoutOverhead(3 * time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
	}, opts)...)
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// Feed writes each word to the input twice a second. The function that it returns ends the feed, and waits for the acknowledgements.
func (a App) Feed(t harness.TB) (end func()) {
	t.Helper()
	producer := a.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	stop, stopped := make(chan struct{}), make(chan struct{})
	var err error
	go func() {
		defer close(stopped)
		for err == nil {
			err = a.produce(producer)
			select {
			case <-stop:
				return
			case <-time.After(500 * time.Millisecond):
			}
		}
	}()
	end = sync.OnceFunc(func() {
		close(stop)
		if t.Failed() {
			producer.Close() // the brokers may be gone
		}
		<-stopped
		producer.Close()
		if err != nil && !t.Failed() {
			t.Errorf("produce to %s: %v", a.Input(), err)
		}
	})
	t.Cleanup(end)
	return end
}

// Produce writes each word to the input once.
func (a App) Produce(t harness.TB) {
	t.Helper()
	producer := a.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer producer.Close()
	if err := a.produce(producer); err != nil {
		t.Fatalf("produce to %s: %v", a.Input(), err)
	}
}

// produce takes the ids from the time, so they are also unique among several feeds and clusters.
func (a App) produce(producer *kgo.Client) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	now := time.Now().UnixNano()
	var records []*kgo.Record
	for i, word := range Words {
		id := fmt.Appendf(nil, "%d.%d", now, i)
		records = append(records, &kgo.Record{Topic: a.Input(), Partition: int32(i % Partitions), Key: id, Value: []byte(word)})
	}
	return producer.ProduceSync(ctx, records...).FirstErr()
}

var poller = poll.Within(patience).Every(200 * time.Millisecond)
