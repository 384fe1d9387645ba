package broker

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/cluster"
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
	eachSeed(t, 1, 8, simulateTiered)
}

func simulateTiered(t *testing.T, seed uint64, logger *slog.Logger) {
	durable, moving := seed%2 == 0, seed%4 < 2
	properties := map[string]string{"min.insync.replicas": "2"}
	faults := simFaults
	if durable {
		properties["log.flush.interval.messages"] = "1"
		faults = slices.Concat(faults, powerLosses, allPowerLosses)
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
	s := newTieredSimulation(t, 3, seed, logger, properties)
	s.replicated = append(s.replicated, protocol.TopicPartition{Topic: "__transaction_state"}, txnPartitions[2])
	creator := wire{process: s.clients}
	ok := s.must("create the topics", errors.Join(createSimTopic(&creator, simTopic, 3, configs), createSimTopic(&creator, "u", 3, nil), limitMoves(&creator)))
	creator.close()

	rnd := s.random(1)
	play := func(length time.Duration, more ...event) bool {
		events := slices.Concat(more, s.schedule(rnd, faults, length), s.schedule(rnd, s.storeFaults(), length))
		slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.after, b.after) })
		if moving {
			events = s.withMoves(events, rnd, length)
		}
		s.play(events)
		return s.settled()
	}
	clients := s.startClients()
	fresh := s.brokers[rnd.IntN(3)]
	ok = ok && s.settled() && play(12*time.Second) && s.emptyDisk(fresh) && play(12*time.Second, event{0, fresh.start})
	ok = ok && (durable || s.losePower(s.brokers[rnd.IntN(3)]))
	if clients.finish(ok) && s.deleteTopic() && play([]time.Duration{50 * time.Millisecond, 3 * time.Second}[rnd.IntN(2)]) {
		s.emptied()
	}
	s.close()
	s.report(clients.producers)
}

// emptyDisk stops a broker and replaces its disk, when offset 0 has left all disks.
func (s *tieredSimulation) emptyDisk(b *simBroker) bool {
	for p := range int32(simPartitions) {
		if !s.leftDisks(p, 0, s.brokers...) {
			return false
		}
	}
	time.Sleep(2 * time.Second) // see losePower
	if !s.settled() {
		return false
	}
	b.kill()
	b.disk = vfstest.NewMem()
	s.note("%s gets an empty disk", b.name())
	return s.within(time.Minute, "it has left all ISRs", func() bool {
		return s.others(b, func(p *cluster.Partition) bool { return led(p) && !slices.Contains(p.ISR, b.id) })
	})
}

// tieredClients are the clients of a tiered topic.
type tieredClients struct {
	s                  *tieredSimulation
	producers          []*simProducer
	produced, consumed chan struct{} // closed to stop them
	transacting        sync.WaitGroup
	outcomes           map[string]bool // whether a transaction was committed, by its value; without those in doubt
	reading            sync.WaitGroup
	taps               []*simConsumer                // they read each record as soon as it is written
	passes             [simPartitions][]*simConsumer // each has begun at offset 0
}

func (s *tieredSimulation) startClients() *tieredClients {
	c := &tieredClients{s: s, produced: make(chan struct{}), consumed: make(chan struct{})}
	for p := range int32(simPartitions) {
		producer, tap := newSimProducer(s.simulation, uint32(p), p), newTap(s.simulation, p)
		c.producers, c.taps = append(c.producers, producer), append(c.taps, tap)
		s.running.Go(func() { producer.run(c.produced) })
		c.reading.Go(func() { tap.run(c.consumed) })
		c.reading.Go(func() {
			for committed := true; !closed(c.consumed); committed = !committed {
				c.passes[p] = append(c.passes[p], s.readFromStart(p, committed, tap.read.Load()))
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
	ok = ok && acknowledged(s.simulation, c.producers) && s.within(time.Minute, "all is read and replicated", func() bool {
		for _, tap := range c.taps {
			for _, b := range s.brokers {
				if log := b.log(tap.partition); log == nil || log.EndOffset() != tap.read.Load() || log.LastStableOffset() != log.EndOffset() {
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
func (c *tieredClients) check(tap *simConsumer) bool {
	s, p := c.s, tap.partition
	if !s.leftDisks(p, tap.next/4, s.brokers...) {
		return false
	}
	committed, plain := s.checkTransactions(p, tap.bytes, c.outcomes)
	s.checkEpochs(p, tap.bytes)
	s.checkRecords(p, plain, c.producers)
	for _, pass := range append(c.passes[p], s.readFromStart(p, false, tap.next), s.readFromStart(p, true, tap.next)) {
		if at, same := sameBatches(pass.bytes[:min(len(pass.bytes), len(tap.bytes))], tap.bytes); !same {
			s.seen.bad("partition %d: two consumers have read different batches at offset %d", p, at)
		}
		for offset, delivered := range pass.delivered {
			if delivered != committed[offset] {
				s.seen.bad("partition %d, offset %d: committed is %v, but delivered with read_committed is %v", p, offset, committed[offset], delivered)
			}
		}
	}
	for _, b := range s.brokers {
		if !bytes.HasSuffix(tap.bytes, logOf(b.disk, simPartition(p))) {
			s.seen.bad("partition %d: the disk of %s does not have the end of what was read", p, b.name())
		}
		for batch := range batchesOf(tap.bytes) {
			if epoch := b.log(p).Metadata.EpochAt(batch.BaseOffset()); epoch != batch.LeaderEpoch() {
				s.seen.bad("partition %d: %s has epoch %d for offset %d, and the batch has %d", p, b.name(), epoch, batch.BaseOffset(), batch.LeaderEpoch())
			}
		}
	}
	return true
}

// readFromStart runs a new consumer until it has reached an offset.
func (s *tieredSimulation) readFromStart(partition int32, committed bool, end int64) *simConsumer {
	c := newTap(s.simulation, partition)
	if committed {
		c.delivered = map[int64]bool{}
	}
	s.readUpTo(c, end)
	return c
}

func (s *tieredSimulation) readUpTo(c *simConsumer, end int64) {
	stop := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() { c.run(stop) })
	s.withinEvery(100*time.Millisecond, tierLimit, fmt.Sprintf("partition %d is read up to %d", c.partition, end), func() bool { return c.read.Load() >= end })
	close(stop)
	running.Wait()
}

// TestTieredUncleanElectionInBubble elects a replica that lacks records which are in remote storage already. One
// remote segment has both records that stay and records that are lost. Nobody may read the lost ones afterwards. The
// old leader diverges below its first local segment, and must still come back and serve the whole log.
func TestTieredUncleanElectionInBubble(t *testing.T) {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	eachSeed(t, 1, 1, func(t *testing.T, seed uint64, logger *slog.Logger) {
		s := newTieredSimulation(t, 3, seed, logger, nil)
		if s.electUncleanly() && s.deleteTopic() {
			s.emptied()
		}
		s.close()
		s.report(nil)
	})
}

func (s *tieredSimulation) electUncleanly() bool {
	creator := wire{process: s.clients}
	defer creator.close()
	configs := map[string]string{"remote.storage.enable": "true", "segment.bytes": "750", "local.retention.bytes": "1", "unclean.leader.election.enable": "true"}
	if !s.must("create the topic", createSimTopic(&creator, simTopic, 2, configs)) || !s.settled() {
		return false
	}
	first, second := s.brokers[0], s.brokers[1]
	leads := func(b *simBroker) bool {
		return s.within(time.Minute, b.name()+" leads", func() bool { return b.broker() != nil && b.broker().leads(simPartition(0)) })
	}
	kept := s.write("kept", 25) // a segment has ten records
	second.kill()
	lost := s.write("lost", 50)
	if !s.leftDisks(0, 60, first) || !s.reads(kept, lost) {
		return false
	}
	first.kill()
	if second.start(); !leads(second) || !s.reads(kept) {
		return false
	}
	later := s.write("late", 30)
	if !s.leftDisks(0, 40, second) || !s.reads(kept, later) {
		return false
	}
	if first.start(); !s.settled() {
		return false
	}
	second.kill()
	defer second.start()
	if !leads(first) {
		return false
	}
	last := s.write("last", 40)
	return s.leftDisks(0, 80, first) && s.reads(kept, later, last)
}

// client returns a client that begins at the last broker.
func (s *tieredSimulation) client() *kgo.Client {
	c, err := kgo.NewClient(kgo.SeedBrokers(memberAddress(len(s.brokers))), kgo.DisableClientMetrics(), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return s.clients.Dial(ctx, address) }))
	if err != nil {
		s.t.Fatal(err)
	}
	return c
}

// write appends n batches of one record to partition 0, and returns their values.
func (s *tieredSimulation) write(prefix string, n int) (values []string) {
	c := s.client()
	defer c.Close()
	for i := range n {
		values = append(values, fmt.Sprintf("%s %02d", prefix, i))
	}
	produce(s.t, c, simTopic, 1, values...)
	return values
}

// reads reports whether partition 0 has these values.
func (s *tieredSimulation) reads(parts ...[]string) bool {
	var got []string
	want := slices.Concat(parts...)
	for b := range batchesOf(s.readFromStart(0, false, int64(len(want))).bytes) {
		got = append(got, firstValue(b))
	}
	if !slices.Equal(got, want) {
		s.seen.bad("partition 0 has %q, want %q", got, want)
	}
	return slices.Equal(got, want)
}
