package cluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/protocol"
)

// powerWriter is a producer of TestPowerFailures and TestDamagedDisks. Each of its writes has one record for each of its partitions.
type powerWriter struct {
	name          string // also the transactional id
	partitions    []protocol.TopicPartition
	transactional bool
	options       []kgo.Opt

	t      *testing.T
	book   *powerBook
	random *rand.Rand
	stop   func() // ends it like a crash
}

// partitionsOfAll returns all partitions of some topics.
func partitionsOfAll(topics ...string) (partitions []protocol.TopicPartition) {
	for _, topic := range topics {
		for p := range int32(powerPartitions) {
			partitions = append(partitions, protocol.TopicPartition{Topic: topic, Partition: p})
		}
	}
	return partitions
}

func newPowerWriters() []*powerWriter {
	version1 := []kgo.Opt{kgo.MaxVersions(harness.Version1Transactions())}
	return []*powerWriter{
		{name: "plain", partitions: partitionsOfAll(eventsTopic, originalsTopic)},
		{name: "mixed-v1", partitions: partitionsOfAll(paymentsTopic, syncedTopic), transactional: true, options: version1},
		{name: "mixed-v2", partitions: partitionsOfAll(paymentsTopic, syncedTopic), transactional: true},
		{name: "synced-v1", partitions: partitionsOfAll(syncedTopic), transactional: true, options: version1},
		{name: "synced-v2", partitions: partitionsOfAll(syncedTopic), transactional: true},
	}
}

// startWriters completes the writers, and starts them.
func startWriters(t *testing.T, addrs []string, book *powerBook, random *rand.Rand, writers []*powerWriter) []*powerWriter {
	for _, w := range writers {
		w.t = t
		w.book = book
		w.random = rand.New(rand.NewPCG(random.Uint64(), 0))
		w.options = append([]kgo.Opt{
			kgo.SeedBrokers(addrs...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.UnknownTopicRetries(-1),
			kgo.MetadataMinAge(100 * time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
			kgo.RequestRetries(1000), kgo.AlwaysRetryEOF(),
		}, w.options...)
		if w.transactional {
			w.options = append(w.options, kgo.TransactionalID(w.name), kgo.TransactionTimeout(2*powerPatience))
		}
		t.Cleanup(func() { w.stop() })
		w.start()
	}
	return writers
}

// start runs the writer. After an error it goes on with a new client, as an application does after its restart.
func (w *powerWriter) start() {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	w.stop = func() {
		cancel()
		running.Wait()
	}
	running.Go(func() {
		for ctx.Err() == nil {
			failures := w.book.failuresSoFar()
			err := w.runClient(ctx)
			if ctx.Err() == nil {
				w.t.Logf("%s %s starts again: %v", time.Now().Format("15:04:05.000"), w.name, err)
				w.book.noteError(w.name, failures, errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch))
				time.Sleep(100 * time.Millisecond)
			}
		}
	})
}

func (w *powerWriter) runClient(ctx context.Context) error {
	c, err := kgo.NewClient(w.options...)
	if err != nil {
		return err
	}
	closeClient := sync.OnceFunc(c.Close)
	defer closeClient()
	defer context.AfterFunc(ctx, closeClient)() // nothing else ends the wait for an acknowledgement
	for ctx.Err() == nil {
		if err := w.write(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

func (w *powerWriter) write(ctx context.Context, c *kgo.Client) error {
	if w.transactional {
		if err := c.BeginTransaction(); err != nil {
			return err
		}
	}
	write, records := w.book.begin(w)
	results := c.ProduceSync(ctx, records...)
	w.book.noteResults(write, results)
	if err := results.FirstErr(); err != nil {
		return err
	}
	if !w.transactional {
		w.book.setState(write, writeDone)
		time.Sleep(20 * time.Millisecond)
		return nil
	}
	time.Sleep(time.Duration(w.random.IntN(100)) * time.Millisecond) // so that failures meet open transactions
	if w.random.IntN(3) == 0 {
		return c.EndTransaction(ctx, kgo.TryAbort)
	}
	w.book.setState(write, writeInDoubt)
	if err := c.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return err
	}
	w.book.setState(write, writeDone)
	return nil
}
