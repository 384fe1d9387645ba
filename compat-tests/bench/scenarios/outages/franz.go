package outages

import (
	"context"
	"errors"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
)

// startFranz starts the lanes of franz-go. Each role has its own client, so none gets new metadata through another.
func startFranz(t clientTask) {
	ctx, producer := context.Background(), newFranz(t, OpProduce)
	for i := range int32(runner.ClusterSize) {
		go t.repeat(OpProduce, i, producePause, func(begin []byte) error {
			return producer.ProduceSync(ctx, &kgo.Record{Topic: t.topic, Partition: i, Value: begin}).FirstErr()
		})
		committer := kadm.NewClient(newFranz(t, opCommit))
		go t.repeat(opCommit, i, commitPause, func([]byte) error {
			var offsets kadm.Offsets
			offsets.AddOffset(t.topic, i, 0, -1)
			return committer.CommitAllOffsets(ctx, t.groups[i], offsets)
		})
		go franzTransactions(t, i)
	}
	go franzPolls(t, opConsume, kgo.ConsumerGroup(t.topic+"-consumers"))
	if t.jobs {
		go franzPolls(t, opJob, kgo.ShareGroup(t.topic+"-workers"))
	}
}

func newFranz(t clientTask, role string, opts ...kgo.Opt) *kgo.Client {
	prefix := func() string { return time.Now().Format("15:04:05.000 ") + role + " " }
	opts = append(opts, kgo.SeedBrokers(t.brokers...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if os.Getenv("COMPAT_LOGS") != "" {
		opts = append(opts, kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, prefix)))
	}
	if t.lowered {
		opts = append(opts, kgo.RequestTimeoutOverhead(3*time.Second), kgo.ProduceRequestTimeout(2*time.Second), kgo.DialTimeout(time.Second),
			kgo.FetchMaxWait(500*time.Millisecond), kgo.MetadataMinAge(500*time.Millisecond), kgo.MetadataMaxAge(3*time.Second))
	}
	return orExit(kgo.NewClient(opts...))
}

func franzTransactions(t clientTask, i int32) {
	ctx, id := context.Background(), kgo.TransactionalID(t.transactionalIDs[i])
	client := newFranz(t, opTransaction, id)
	t.repeat(opTransaction, i, transactionPause, func(begin []byte) error {
		err := client.BeginTransaction()
		if err == nil {
			err = client.ProduceSync(ctx, &kgo.Record{Topic: t.transactionTopic, Partition: i, Value: begin}).FirstErr()
		}
		if err == nil {
			err = client.EndTransaction(ctx, kgo.TryCommit)
		}
		if err != nil {
			client.Close()
			client = newFranz(t, opTransaction, id)
		}
		return err
	})
}

func franzPolls(t clientTask, operation string, group kgo.Opt) {
	ctx, client := context.Background(), newFranz(t, operation, group, kgo.ConsumeTopics(t.topic))
	for {
		fetches := client.PollFetches(ctx)
		err := fetches.Err()
		if operation == opJob {
			fetches.EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckAccept) })
			err = errors.Join(err, client.FlushAcks(ctx))
		}
		if err != nil {
			log.Println(operation, err)
		}
		fetches.EachRecord(func(r *kgo.Record) { t.report(operation, r.Partition, r.Value) })
	}
}
