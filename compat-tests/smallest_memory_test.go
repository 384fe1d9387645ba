package compat

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// The load of one round of TestSmallestMemory.
const (
	compactedKeys = 6_000_000

	busyProducers, busyConsumers = 100, 100 // each consumer reads the partition of one producer, in its own group
	busyRecords, busyRecordBytes = 1000, 10_000
	idleClients                  = 500

	queueWorkers, queuePartitions = 20, 8
	queueJobs, queueJobBytes      = 100_000, 1000

	tieredConsumers, tieredPartitions = 16, 8
	tieredRecords, tieredRecordBytes  = 4000, 10_000 // in each partition

	// These records fill more than a segment of the compacted topic, so that its last key is not in the active one.
	sealingRecords, sealingRecordBytes = 40, 500_000
)

// TestSmallestMemory gives a broker the least memory that the manual allows, and all kinds of work at once. Then it kills the broker,
// and gives the next one the same work on top of the stored data. MEMORY_MIB sets another limit.
func TestSmallestMemory(t *testing.T) {
	limit := harness.FromEnvironment(t, "MEMORY_MIB", 128) << 20
	store := harness.StartFakeStore(t)
	options := harness.Options{
		Properties: append(store.Properties(), "remote.log.manager.task.interval.ms=500", "log.retention.check.interval.ms=500",
			"log.initial.task.delay.ms=0", "log.cleaner.backoff.ms=500"),
		Env: []string{"GOMEMLIMIT=", "GOGC=", "GOMAXPROCS="}, // as a template with empty values leaves them
	}
	var err error
	options.Cgroup, err = harness.MemoryCgroup(t, limit)
	if err != nil {
		t.Logf("no cgroup enforces the limit, so only the broker's peak is checked: %v", err)
		options.Env = append(options.Env, "AUTOMEMLIMIT="+harness.HeapShare(t, limit))
	}

	for round := range 2 {
		if round == 1 { // the second broker sees the cores of a large host, and compresses its remote segments
			options.Env = append(options.Env, "GOMAXPROCS=32")
			options.Properties = append(options.Properties, "rsm.config.compression.enabled=true")
		}
		b := harness.StartGracchus(t, options)
		options = b.Options // has the data directory
		load := &memoryLoad{t: t, broker: b, round: round}
		load.run()
		peak := b.OwnMemory("VmHWM")
		t.Logf("round %d: the broker took at most %d MiB, and %d MiB with its program", round, peak>>20, b.Memory("VmHWM")>>20)
		if peak > limit {
			t.Errorf("the broker took %d MiB, want at most %d", peak>>20, limit>>20)
		}
		b.Kill()
	}
}

// memoryLoad is one round of the work. Each round appends to the same topics.
type memoryLoad struct {
	t      *testing.T
	broker *harness.Broker
	round  int

	ctx     context.Context // ends when the broker does, or a client fails
	fail    context.CancelCauseFunc
	clients sync.WaitGroup
}

func (l *memoryLoad) run() {
	if l.round == 0 {
		l.createTopics()
	}
	l.ctx, l.fail = context.WithCancelCause(within(l.t, 30*time.Minute))
	defer l.fail(nil)
	go func() {
		l.waitUntil(l.broker.Ended)
		l.fail(fmt.Errorf("the broker has ended; it was killed: %v", l.broker.WasKilled()))
	}()

	l.connectIdleClients()
	l.fillTieredTopic()
	l.fillCompactedTopic()
	l.await("fill the topics")

	l.compact()
	l.readTieredTopic()
	l.workOnQueue()
	l.runBusyClients()
	l.await("all work at once")
}

func (l *memoryLoad) await(what string) {
	began := time.Now()
	l.clients.Wait()
	if l.ctx.Err() != nil {
		l.t.Fatalf("round %d, %s: %v", l.round, what, context.Cause(l.ctx))
	}
	l.t.Logf("round %d, %s: %v", l.round, what, time.Since(began).Round(time.Second))
}

// waitUntil also returns when the round fails.
func (l *memoryLoad) waitUntil(holds func() bool) {
	poll.Within(time.Hour).Every(200 * time.Millisecond).Reaches(func() bool { return l.ctx.Err() != nil || holds() })
}

// start runs work with a new client.
func (l *memoryLoad) start(work func(*kgo.Client) error, options ...kgo.Opt) {
	client := franz(l.t, l.broker, options...)
	l.clients.Go(func() {
		defer client.Close()
		if err := work(client); err != nil {
			l.fail(err)
		}
	})
}

func (l *memoryLoad) createTopics() {
	createTopic(l.t, l.broker, "busy", busyProducers, nil)
	createTopic(l.t, l.broker, "jobs", queuePartitions, nil)
	createTopic(l.t, l.broker, "tiered", tieredPartitions,
		map[string]string{"remote.storage.enable": "true", "segment.bytes": "16777216", "local.retention.bytes": "1"})
	createTopic(l.t, l.broker, "keys", 1, map[string]string{"segment.bytes": "16777216", "min.cleanable.dirty.ratio": "0"})
	// The jobs of a response that a worker has stopped waiting for come again only when their locks end.
	runDocumented(l.t, l.broker, "gracchus group create-queue workers --topic jobs --lock 30s --max-deliveries 25")
}

// produce starts a producer. Half of each value is random, so that it does not vanish in a compressed batch.
func (l *memoryLoad) produce(records, valueBytes int, place func(i int) *kgo.Record, codec kgo.CompressionCodec) {
	l.start(func(client *kgo.Client) error {
		random := rand.NewChaCha8([32]byte{})
		first := kgo.AbortingFirstErrPromise(client)
		for i := 0; i < records && l.ctx.Err() == nil; i++ {
			r := place(i)
			r.Value = make([]byte, valueBytes)
			_, _ = random.Read(r.Value[:valueBytes/2]) // it never fails
			client.Produce(l.ctx, r, first.Promise())
		}
		stop := context.AfterFunc(l.ctx, client.Close) // the client never gives up a batch that it has sent
		defer stop()
		return first.Err()
	}, kgo.ProducerBatchCompression(codec), kgo.MaxBufferedBytes(8<<20))
}

// consume starts a consumer that must get each offset of a partition, from an offset up to end.
func (l *memoryLoad) consume(topic string, partition int32, from, end int64) {
	l.start(func(client *kgo.Client) error {
		for next := from; next < end; {
			fetches := client.PollFetches(l.ctx)
			if err := fetches.Err(); err != nil {
				return fmt.Errorf("read %s-%d at offset %d: %w", topic, partition, next, err)
			}
			for r := range fetches.RecordsAll() {
				if r.Offset != next {
					return fmt.Errorf("%s-%d has the offset %d, want %d", topic, partition, r.Offset, next)
				}
				next++
			}
		}
		var offsets kadm.Offsets
		offsets.AddOffset(topic, partition, end, -1)
		return kadm.NewClient(client).CommitAllOffsets(l.ctx, fmt.Sprint(topic, "-", partition), offsets)
	}, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(from)}}))
}

func (l *memoryLoad) connectIdleClients() {
	for range idleClients {
		if err := franz(l.t, l.broker, kgo.ConnIdleTimeout(15*time.Minute)).Ping(l.ctx); err != nil {
			l.t.Fatal(err)
		}
	}
}

func (l *memoryLoad) runBusyClients() {
	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.Lz4Compression(), kgo.NoCompression(), kgo.ZstdCompression()}
	for p := range int32(busyProducers) {
		l.produce(busyRecords, busyRecordBytes, func(int) *kgo.Record { return &kgo.Record{Topic: "busy", Partition: p} }, codecs[p%4])
	}
	from := int64(l.round) * busyRecords
	for p := range int32(busyConsumers) {
		l.consume("busy", p, from, from+busyRecords)
	}
}

// fillTieredTopic writes records, and waits until only the store has most of them.
func (l *memoryLoad) fillTieredTopic() {
	place := func(i int) *kgo.Record { return &kgo.Record{Topic: "tiered", Partition: int32(i % tieredPartitions)} }
	l.produce(tieredPartitions*tieredRecords, tieredRecordBytes, place, kgo.NoCompression())
	half := int64(l.round)*tieredRecords + tieredRecords/2
	l.start(func(client *kgo.Client) error {
		l.waitUntil(func() bool {
			localStarts, err := kadm.NewClient(client).ListLocalLogStartOffsets(l.ctx, "tiered")
			remote := 0
			for _, start := range localStarts["tiered"] {
				if start.Offset >= half {
					remote++
				}
			}
			return err == nil && remote == tieredPartitions
		})
		return nil
	})
}

func (l *memoryLoad) readTieredTopic() {
	for i := range int32(tieredConsumers) {
		l.consume("tiered", i%tieredPartitions, 0, int64(l.round+1)*tieredRecords)
	}
}

// workOnQueue lets every tenth job fail once, and waits until all have succeeded.
func (l *memoryLoad) workOnQueue() {
	place := func(i int) *kgo.Record { return &kgo.Record{Topic: "jobs", Partition: int32(i % queuePartitions)} }
	l.produce(queueJobs, queueJobBytes, place, kgo.Lz4Compression())
	const inPartition = queueJobs / queuePartitions
	first := int64(l.round) * inPartition
	accepted := make([]atomic.Bool, queueJobs)
	var count atomic.Int64
	working, finish := context.WithCancel(l.ctx)
	l.t.Cleanup(finish)
	for range queueWorkers {
		l.start(func(client *kgo.Client) error {
			defer finish()
			for count.Load() < queueJobs && working.Err() == nil {
				for r := range client.PollFetches(working).RecordsAll() {
					if r.Offset%10 == 0 && r.DeliveryCount() == 1 {
						r.Ack(kgo.AckRelease)
						continue
					}
					r.Ack(kgo.AckAccept)
					if r.Offset >= first && !accepted[int64(r.Partition)*inPartition+r.Offset-first].Swap(true) {
						count.Add(1)
					}
				}
			}
			return nil
		}, kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	}
}

// fillCompactedTopic writes each key once. The topic is not compacted meanwhile, so the first compaction meets all keys.
func (l *memoryLoad) fillCompactedTopic() {
	l.setCleanupPolicy("delete")
	place := func(i int) *kgo.Record {
		return &kgo.Record{Topic: "keys", Key: binary.BigEndian.AppendUint32(nil, uint32(i))}
	}
	l.produce(compactedKeys, 2, place, kgo.NoCompression())
}

var compactionEnd = regexp.MustCompile(`"compacted a log" partition=keys-0 from=\d+ to=(\d+)`)

// compact starts the compaction, and waits until it has passed all keys. Then the topic must have each key once, from this round.
func (l *memoryLoad) compact() {
	l.setCleanupPolicy("compact")
	from := int64(l.round) * (compactedKeys + sealingRecords)
	end := from + compactedKeys
	sealing := func(int) *kgo.Record { return &kgo.Record{Topic: "keys", Key: []byte("seal")} }
	l.produce(sealingRecords, sealingRecordBytes, sealing, kgo.NoCompression())
	l.start(func(client *kgo.Client) error {
		l.waitUntil(func() bool {
			return slices.ContainsFunc(compactionEnd.FindAllStringSubmatch(l.broker.Output(), -1), func(line []string) bool {
				to, _ := strconv.ParseInt(line[1], 10, 64)
				return to >= end
			})
		})
		client.AddConsumeTopics("keys")
		for key := uint32(0); key < compactedKeys; {
			fetches := client.PollFetches(l.ctx)
			if err := fetches.Err(); err != nil {
				return fmt.Errorf("read the compacted topic: %w", err)
			}
			for r := range fetches.RecordsAll() {
				if string(r.Key) == "seal" {
					continue
				}
				if got := binary.BigEndian.Uint32(r.Key); got != key || r.Offset != from+int64(key) {
					return fmt.Errorf("the compacted topic has the key %d at offset %d, want %d at %d", got, r.Offset, key, from+int64(key))
				}
				key++
			}
		}
		return nil
	})
}

func (l *memoryLoad) setCleanupPolicy(policy string) {
	runDocumented(l.t, l.broker, "gracchus config alter topic keys --add-config cleanup.policy="+policy)
}
