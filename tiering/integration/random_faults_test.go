package integration

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// TestTieredClusterInBubble is TestClusterInBubble with a tiered topic and a store that fails, too. Idempotent and
// transactional producers write, and consumers of both isolation levels read from offset 0 again and again.
//
//   - Every acknowledged record is read once, at its offset, also when no disk has it any more.
//   - All consumers get the same bytes, and never OFFSET_OUT_OF_RANGE.
//   - With read_committed they get exactly the committed transactions.
//   - A broker with an empty disk gets in sync when no other one has offset 0 on its disk. So it has handled
//     OFFSET_MOVED_TO_TIERED_STORAGE.
//   - No object is left after the topic's deletion, during which there are faults, too.
func TestTieredClusterInBubble(t *testing.T) {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	simulator.EachSeed(t, 1, 8, simulateTiered)
}

func simulateTiered(t *testing.T, seed uint64, logger *slog.Logger) {
	durable, moving := seed%2 == 0, seed%4 < 2
	properties := map[string]string{"min.insync.replicas": "2"}
	faults := simulator.Faults
	if durable {
		properties["log.flush.interval.messages"] = "1"
		faults = slices.Concat(faults, simulator.PowerLosses, simulator.AllPowerLosses)
	}
	if moving {
		properties["log.dirs"] = "/a,/b"
	}
	if seed%3 == 0 {
		properties["leader.imbalance.check.interval.seconds"], properties["leader.imbalance.per.broker.percentage"] = "4", "0"
	}
	if seed%5 < 2 {
		properties["rsm.config.compression.enabled"], properties["rsm.config.chunk.size"] = "true", "1024"
	}
	configs := map[string]string{
		"remote.storage.enable": "true", "segment.bytes": "3000", "index.interval.bytes": "500",
		"local.retention.bytes": []string{"0", "1", "1", "1", "4000", "4000", "4000"}[seed%7],
	}
	s := newTieredCluster(t, 3, seed, logger, properties)
	s.Watched = append(s.Watched, protocol.TopicPartition{Topic: "__transaction_state"}, simulator.TxnPartitions[2])
	creator := s.NewWire()
	ok := s.Succeeded("create the topics", errors.Join(simulator.CreateSpreadTopic(creator, simulator.MainTopic, 3, configs), simulator.CreateSpreadTopic(creator, "u", 3, nil), simulator.LimitMoves(creator)))
	creator.Close()

	rnd := s.Random(1)
	play := func(length time.Duration, more ...simulator.Event) bool {
		events := slices.Concat(more, s.Schedule(rnd, faults, length), s.Schedule(rnd, s.storeFaults(), length))
		slices.SortStableFunc(events, func(a, b simulator.Event) int { return cmp.Compare(a.After, b.After) })
		if moving {
			events = s.WithMoves(events, rnd, length)
		}
		s.Play(events)
		return s.AwaitSettled()
	}
	clients := s.startClients()
	fresh := s.Nodes[rnd.IntN(3)]
	ok = ok && s.AwaitSettled() && play(12*time.Second) && s.emptyDisk(fresh) && play(12*time.Second, simulator.Event{After: 0, Do: fresh.Start})
	ok = ok && (durable || s.LosePowerAlone(s.Nodes[rnd.IntN(3)]))
	if clients.finish(ok) && s.deleteTopic() && play([]time.Duration{50 * time.Millisecond, 3 * time.Second}[rnd.IntN(2)]) {
		s.emptied()
	}
	s.close()
	s.Report()
}

// emptyDisk stops a broker and replaces its disk, when offset 0 has left all disks.
func (s *tieredCluster) emptyDisk(b *simulator.Node) bool {
	for p := range int32(simulator.MainPartitionCount) {
		if !s.leftDisks(p, 0, s.Nodes...) {
			return false
		}
	}
	time.Sleep(2 * time.Second) // see LosePowerAlone
	if !s.AwaitSettled() {
		return false
	}
	b.Kill()
	b.Disk = vfstest.NewMem()
	s.Note("%s gets an empty disk", b.Name())
	return s.Within(time.Minute, "it has left all ISRs", func() bool {
		return s.EverywhereExcept(b, func(p *cluster.Partition) bool { return simulator.HasLeader(p) && !slices.Contains(p.ISR, b.ID) })
	})
}

// tieredClients are the clients of a tiered topic.
type tieredClients struct {
	s                  *tieredCluster
	producers          []*simulator.Producer
	produced, consumed chan struct{} // closed to stop them
	transacting        sync.WaitGroup
	outcomes           map[string]bool // whether a transaction was committed, by its value; without those in doubt
	reading            sync.WaitGroup
	taps               []*simulator.Consumer                               // they read each record as soon as it is written
	passes             [simulator.MainPartitionCount][]*simulator.Consumer // each has begun at offset 0
}

func (s *tieredCluster) startClients() *tieredClients {
	c := &tieredClients{s: s, produced: make(chan struct{}), consumed: make(chan struct{})}
	for p := range int32(simulator.MainPartitionCount) {
		producer, tap := simulator.NewProducer(s.Cluster, uint32(p), p), simulator.NewConsumer(s.Cluster, p)
		c.producers, c.taps = append(c.producers, producer), append(c.taps, tap)
		s.Go(func() { producer.Run(c.produced) })
		c.reading.Go(func() { tap.Run(c.consumed) })
		c.reading.Go(func() {
			for committed := true; !async.IsClosed(c.consumed); committed = !committed {
				c.passes[p] = append(c.passes[p], s.readFromStart(p, committed, tap.Read.Load()))
				time.Sleep(time.Second)
			}
		})
	}
	c.transacting.Go(func() { c.outcomes = s.transact(c.produced) })
	return c
}

// finish stops the clients. If all has gone well so far, it checks what they have read.
func (c *tieredClients) finish(ok bool) bool {
	s := c.s
	close(c.produced)
	c.transacting.Wait()
	ok = ok && simulator.AwaitAcknowledged(s.Cluster, c.producers) && s.Within(time.Minute, "all is read and replicated", func() bool {
		for _, tap := range c.taps {
			for _, b := range s.Nodes {
				if log := b.MainLog(tap.Partition); log == nil || log.EndOffset() != tap.Read.Load() || log.LastStableOffset() != log.EndOffset() {
					return false
				}
			}
		}
		return true
	})
	close(c.consumed)
	c.reading.Wait()
	for _, tap := range c.taps {
		ok = ok && c.check(tap)
	}
	return ok
}

// check reads a partition once more, and compares all consumers and replicas with its tap.
func (c *tieredClients) check(tap *simulator.Consumer) bool {
	s, p := c.s, tap.Partition
	if !s.leftDisks(p, tap.Next/4, s.Nodes...) {
		return false
	}
	committed, plain := s.checkTransactions(p, tap.Bytes, c.outcomes)
	s.CheckEpochs(p, tap.Bytes)
	s.CheckRecords(p, plain, c.producers)
	for _, pass := range append(c.passes[p], s.readFromStart(p, false, tap.Next), s.readFromStart(p, true, tap.Next)) {
		if at, same := simulator.SameBatches(pass.Bytes[:min(len(pass.Bytes), len(tap.Bytes))], tap.Bytes); !same {
			s.Violation("partition %d: two consumers have read different batches at offset %d", p, at)
		}
		for offset, delivered := range pass.Delivered {
			if delivered != committed[offset] {
				s.Violation("partition %d, offset %d: committed is %v, but delivered with read_committed is %v", p, offset, committed[offset], delivered)
			}
		}
	}
	for _, b := range s.Nodes {
		if !bytes.HasSuffix(tap.Bytes, simulator.LogOf(b.Disk, simulator.MainPartition(p))) {
			s.Violation("partition %d: the disk of %s does not have the end of what was read", p, b.Name())
		}
		for batch := range simulator.BatchesOf(tap.Bytes) {
			if epoch := b.MainLog(p).Metadata.EpochAt(batch.BaseOffset()); epoch != batch.LeaderEpoch() {
				s.Violation("partition %d: %s has epoch %d for offset %d, and the batch has %d", p, b.Name(), epoch, batch.BaseOffset(), batch.LeaderEpoch())
			}
		}
	}
	return true
}

// readFromStart runs a new consumer until it has reached an offset.
func (s *tieredCluster) readFromStart(partition int32, committed bool, end int64) *simulator.Consumer {
	c := simulator.NewConsumer(s.Cluster, partition)
	if committed {
		c.Delivered = map[int64]bool{}
	}
	s.readUpTo(c, end)
	return c
}

func (s *tieredCluster) readUpTo(c *simulator.Consumer, end int64) {
	stop := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() { c.Run(stop) })
	s.WithinEvery(100*time.Millisecond, tierLimit, fmt.Sprintf("partition %d is read up to %d", c.Partition, end), func() bool { return c.Read.Load() >= end })
	close(stop)
	running.Wait()
}

// client returns a client that begins at the last broker.
func (s *tieredCluster) client() *kgo.Client {
	return s.Client(kgo.SeedBrokers(simulator.MemberAddress(len(s.Nodes))), kgo.RecordPartitioner(kgo.ManualPartitioner()))
}

// write appends n batches of one record to partition 0, and returns their values.
func (s *tieredCluster) write(prefix string, n int) (values []string) {
	c := s.client()
	defer c.Close()
	for i := range n {
		values = append(values, fmt.Sprintf("%s %02d", prefix, i))
	}
	simulator.Produce(s.T, c, simulator.MainTopic, 1, values...)
	return values
}
