package single

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/zkwatch"
)

const allAnswer = "ms until all partitions answer"

const restartCell = "after kill -9"

const (
	killedRecords = 100     // in each partition
	killedValue   = 1 << 10 // bytes of each record
)

// RestartScenario measures a start after the broker was killed. It measures the time from exec
// until a record is acknowledged, and until every partition reports its end offset with all
// records.
func RestartScenario(b *runner.Bench) error {
	topic := b.Topic()
	var turns []runner.Turn
	for _, subject := range b.Brokers {
		b.Progress.At(0, 1, "filling partitions of "+subject)
		// Kafka does not start while ZooKeeper still has its previous session.
		broker := b.Start(subject, "zookeeper.session.timeout.ms=6000")
		if err := setup.CreateTopics(broker.Addr, b.Scale.Killed, topic); err != nil {
			return err
		}
		if err := fillPartitions(b, broker.Addr, topic); err != nil {
			return err
		}
		extra := 0 // records that earlier rounds added to partition 0
		turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
			broker := b.Running[subject][0]
			broker.Kill()
			if subject == results.Kafka {
				if err := zkwatch.SessionsEnd(broker.Options.ZooKeeper); err != nil {
					return nil, err
				}
			}
			begin := time.Now()
			broker = b.Restart(subject, broker.Options)
			if err := firstAcknowledged(broker.Addr, topic, false); err != nil {
				return nil, err
			}
			first := time.Since(begin)
			extra++
			if err := allThere(b, broker.Addr, topic, extra); err != nil {
				return nil, err
			}
			return results.Values{FirstRecord: first.Seconds() * 1e3, allAnswer: time.Since(begin).Seconds() * 1e3}, nil
		}})
	}
	b.Progress.At(0, 1, restartCell)
	return b.Measure(restartCell, results.NewProcess, b.Scale.Restarts, turns)
}

func fillPartitions(b *runner.Bench, addr, topic string) error {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(100000),
	)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	values := b.Payload.Values(killedValue)
	records := make([]*kgo.Record, 0, killedRecords*b.Scale.Killed)
	for p := range b.Scale.Killed {
		for i := range killedRecords {
			records = append(records, &kgo.Record{Partition: int32(p), Value: values[(p*killedRecords+i)%len(values)]})
		}
	}
	return client.ProduceSync(ctx, records...).FirstErr()
}

// allThere waits until every partition reports its end offset. It fails if a partition has lost
// records.
func allThere(b *runner.Bench, addr, topic string, extra int) error {
	client, err := kgo.NewClient(eager(addr)...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	admin := kadm.NewClient(client)
	for ctx.Err() == nil {
		ends, err := admin.ListEndOffsets(ctx, topic)
		if err != nil || ends.Error() != nil || len(ends[topic]) < b.Scale.Killed {
			continue // the partitions have no leader yet
		}
		for p := range b.Scale.Killed {
			want := int64(killedRecords)
			if p == 0 {
				want += int64(extra)
			}
			if end, _ := ends.Lookup(topic, int32(p)); end.Offset != want {
				return fmt.Errorf("after kill -9 %s-%d ends at %d instead of %d", topic, p, end.Offset, want)
			}
		}
		return nil
	}
	return fmt.Errorf("not all partitions answered: %w", ctx.Err())
}
