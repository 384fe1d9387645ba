package single

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
)

const FirstRecord = "ms to the first acknowledged record"

const StartupCell = "from an empty directory"

// StartupScenario measures the time from exec until a record is acknowledged. This includes the
// creation of its topic. Kafka's ZooKeeper already runs before. Gracchus starts its embedded
// one.
func StartupScenario(b *runner.Bench) error {
	var turns []runner.Turn
	for _, subject := range b.Brokers {
		turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
			begin := time.Now()
			broker := b.Start(subject)
			if err := firstAcknowledged(broker.Addr, b.Topic(), true); err != nil {
				return nil, err
			}
			took := time.Since(begin)
			broker.StopCleanly(b)
			return results.Values{FirstRecord: took.Seconds() * 1e3}, nil
		}})
	}
	b.Progress.At(0, 1, StartupCell)
	// Start each broker once before, to load the programs into the page cache.
	if _, err := b.Rounds(StartupCell+", once before", 1, turns); err != nil {
		return err
	}
	return b.Measure(StartupCell, results.NewProcess, b.Scale.Starts, turns)
}

// eager returns the options of a client that retries at once, without waiting and without a
// limit.
func eager(addr string) []kgo.Opt {
	return []kgo.Opt{
		kgo.SeedBrokers(addr), kgo.ProducerLinger(0), kgo.MetadataMinAge(10 * time.Millisecond), kgo.UnknownTopicRetries(-1),
		kgo.RetryBackoffFn(func(int) time.Duration { return 2 * time.Millisecond }),
	}
}

// firstAcknowledged sends one record to partition 0 of a topic.
func firstAcknowledged(addr, topic string, create bool) error {
	client, err := kgo.NewClient(append(eager(addr), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	for create {
		_, err := kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, topic)
		switch {
		case err == nil || errors.Is(err, kerr.TopicAlreadyExists):
			create = false
		case ctx.Err() != nil:
			return fmt.Errorf("create a topic: %w", err)
		} // there is no controller yet
	}
	return client.ProduceSync(ctx, &kgo.Record{Value: []byte("the first")}).FirstErr()
}
