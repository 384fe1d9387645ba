package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// keyedAhead is the number of records by which a keyed feed may be ahead of the jobs that have begun.
const keyedAhead = 120

// startKeyedFeed produces compressed batches with keys: with and without transactions in turn. It aborts every
// third transaction. The outcome of a transaction can be unknown, so only the topic tells what was sent.
func (w *memberWorld) startKeyedFeed(topic string, seed int) *feed {
	ctx, stop := context.WithCancel(w.t.Context())
	f := &feed{topic: topic, stop: stop, ended: make(chan struct{}), sent: map[place]string{}, ends: map[string]int64{}}
	f.limit.Store(keyedAhead)
	for p := range int32(queuePartitions) {
		f.ends[partitionName(topic, p)] = 0
	}
	newProducer := func(more ...kgo.Opt) *kgo.Client {
		return client(w.t, w.addrs, append(more, kgo.ProducerLinger(10*time.Millisecond), kgo.MetadataMaxAge(2*time.Second),
			kgo.RequestTimeoutOverhead(time.Second), kgo.ProduceRequestTimeout(2*time.Second))...)
	}
	transactional := []kgo.Opt{kgo.TransactionalID(topic), kgo.TransactionTimeout(10 * time.Second), kgo.ProducerBatchCompression(kgo.ZstdCompression())}
	go func() {
		defer close(f.ended)
		random := rand.New(rand.NewPCG(uint64(seed), 1))
		plain, writer := newProducer(kgo.ProducerBatchCompression(kgo.Lz4Compression())), newProducer(transactional...)
		for round, sent := 0, 0; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			if int64(sent) >= f.limit.Load() {
				continue
			}
			round++
			records, commit := keyedRecords(topic, random, round), round%6 != 1
			if round%2 == 0 {
				if err := plain.ProduceSync(w.t.Context(), records...).FirstErr(); err != nil {
					f.done(nil, err)
					return
				}
			} else if transact(writer, records, commit) != nil {
				writer.Close()
				writer, commit = newProducer(transactional...), false
			}
			if commit {
				sent += len(records)
			}
		}
	}()
	return f
}

// keyedRecords returns a batch for each partition. A fifth of the records have the same key, and a fifth have none.
func keyedRecords(topic string, random *rand.Rand, round int) (records []*kgo.Record) {
	for i := range int32(5 * queuePartitions) {
		r := &kgo.Record{Topic: topic, Partition: i % queuePartitions, Key: fmt.Append(nil, "key-", random.IntN(12))}
		tasks := []string{"retry", "retry", "retry", "reject", "renew", "poison"}
		switch random.IntN(5) {
		case 0:
			r.Key = nil
		case 1:
			r.Key, tasks = []byte("hot"), tasks[:len(tasks)-1] // its poison would slow the whole feed down
		}
		task := "accept"
		if n := random.IntN(40); n < len(tasks) {
			task = tasks[n]
		}
		r.Value = fmt.Appendf(nil, "%s %d-%d %s", task, round, i, strings.Repeat(".", 100))
		records = append(records, r)
	}
	return records
}

func transact(c *kgo.Client, records []*kgo.Record, commit bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := c.BeginTransaction(); err != nil {
		return err
	}
	if err := c.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	return c.EndTransaction(ctx, kgo.TransactionEndTry(commit))
}

// keepUpInOrder is keepUp for a keyed feed. It counts the jobs, because a key can be far behind the others.
func (w *memberWorld) keepUpInOrder(f *feed, groups ...string) {
	before := w.pace
	w.pace = func() {
		before()
		begun := len(w.journal.group(groups[0]).jobs.jobs)
		for _, group := range groups[1:] {
			begun = min(begun, len(w.journal.group(group).jobs.jobs))
		}
		f.limit.Store(int64(begun + keyedAhead))
	}
}
