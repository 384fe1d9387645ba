package broker_test

import (
	"cmp"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// TestDamagedDisksInBubble wipes and shortens the disks of three brokers at random moments, also while the others are
// stopped, killed or evicted. The brokers start again in any order. The test reads all disks at each damage. In the end,
// every partition must have a leader, and every replica must have each acknowledged record that some disk always had.
func TestDamagedDisksInBubble(t *testing.T) { simulator.EachSeed(t, 6, 40, damageDisks) }

func damageDisks(t *testing.T, seed uint64, logger *slog.Logger) {
	properties := map[string]string{"min.insync.replicas": fmt.Sprint(1 + seed%2)}
	if seed/2%3 == 0 {
		properties["log.dirs"] = "/a,/b"
	}
	if seed%5 == 0 {
		properties["gracchus.failover.timeout.ms"] = "0"
	}
	if seed%7 < 2 {
		properties["log.segment.bytes"] = "1000"
	}
	c := newDamagedCluster(t, seed, logger, properties)
	stop := make(chan struct{})
	var writers sync.WaitGroup
	for p := range int32(simulator.MainPartitionCount) {
		writers.Go(func() { c.writeUntil(stop, p) })
	}
	rnd := c.Random(1)
	for range 6 + rnd.IntN(6) {
		time.Sleep(time.Duration(rnd.ExpFloat64() * float64(1500*time.Millisecond)))
		c.randomFault(rnd)
	}
	c.Net.Clear()
	for _, i := range rnd.Perm(len(c.Nodes)) {
		c.start(c.Nodes[i])
		time.Sleep(time.Duration(rnd.ExpFloat64() * float64(2*time.Second)))
	}
	close(stop)
	writers.Wait()
	c.finish()
}

// damagedCluster is a simulation that knows which records were acknowledged, and which of them a damage has destroyed.
type damagedCluster struct {
	*simulator.Cluster

	mu           sync.Mutex
	written      int
	acknowledged []placedRecord
	destroyed    map[placedRecord]bool // a damage has removed their last replica
}

// placedRecord is a record at its place. Each value is written only once.
type placedRecord struct {
	partition int32
	offset    int64
	value     string
}

// newDamagedCluster starts three brokers with a topic that has a replica on each. Broker p+1 leads partition p.
func newDamagedCluster(t *testing.T, seed uint64, logger *slog.Logger, properties map[string]string) *damagedCluster {
	properties["replica.lag.time.max.ms"] = "3000"
	properties["replica.socket.timeout.ms"] = "2000"
	properties["request.timeout.ms"] = "5000"
	properties["controlled.shutdown.retry.backoff.ms"] = "500"
	properties["gracchus.shutdown.linger.ms"] = "0"
	s := simulator.New(t, simulator.Config{Brokers: 3, Seed: seed, Logger: logger, Properties: properties})
	s.StartNodes()
	s.Watched = simulator.MainPartitions()
	s.AwaitBrokers()
	creator := s.NewWire()
	defer creator.Close()
	if err := simulator.CreateSpreadTopic(creator, simulator.MainTopic, 3, nil); err != nil {
		s.Violation("create the topic: %v", err)
	}
	return &damagedCluster{Cluster: s, destroyed: map[placedRecord]bool{}}
}

// writeUntil writes to a partition until stop is closed.
func (c *damagedCluster) writeUntil(stop <-chan struct{}, partition int32) {
	w := c.NewWire()
	defer w.Close()
	rnd := c.Random(1000 + uint64(partition))
	leader := partition + 1
	for !async.IsClosed(stop) {
		if c.write(w, leader, partition) != nil {
			leader = 1 + rnd.Int32N(3)
		}
		time.Sleep(time.Duration(rnd.ExpFloat64() * float64(300*time.Millisecond)))
	}
}

// write sends one record with acks=all. It does not repeat the request.
func (c *damagedCluster) write(w *simulator.Wire, broker, partition int32) error {
	c.mu.Lock()
	c.written++
	value := fmt.Sprint("record ", c.written)
	c.mu.Unlock()
	b := record.NewBuilder()
	b.Append(time.Now().UnixMilli(), nil, []byte(value))
	batch, err := b.Build()
	if err != nil {
		return err
	}
	resp, err := w.Ask(broker, simulator.ProduceRequest(partition, batch), simulator.ProduceVersion, 3*time.Second)
	if err != nil {
		return err
	}
	p := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acknowledged = append(c.acknowledged, placedRecord{partition, p.BaseOffset, value})
	return nil
}

// randomFault causes or ends one fault.
func (c *damagedCluster) randomFault(rnd *rand.Rand) {
	b := c.RandomNode(rnd)
	switch n := rnd.IntN(16); {
	case n < 2:
		c.stop(b)
	case n < 4:
		c.kill(b)
	case n < 5:
		c.Note("%s is cut off", b.Name())
		c.Cut(c.AllLinks(b, func(machine string) bool { return machine != simulator.ClientHost })...)
	case n < 6:
		c.Note("the network works")
		c.Net.Clear()
	case n < 7:
		c.Note("%s loses its power", b.Name())
		c.damage(b, func() { b.PowerOff(rnd) })
	case n < 11:
		c.randomDamage(b, rnd)
		if rnd.IntN(2) == 0 {
			c.start(b)
		}
	default:
		c.start(c.Nodes[rnd.IntN(len(c.Nodes))])
	}
}

// randomDamage ends a broker, and wipes or shortens its logs.
func (c *damagedCluster) randomDamage(b *simulator.Node, rnd *rand.Rand) {
	if rnd.IntN(3) == 0 {
		c.stop(b)
	} else {
		c.kill(b)
	}
	switch rnd.IntN(6) {
	case 0, 1:
		c.wipe(b, "/a", "/b")
	case 2:
		c.wipe(b, "/a")
	case 3:
		tp := simulator.MainPartition(rnd.Int32N(simulator.MainPartitionCount)).String()
		c.wipe(b, path.Join("/a", tp), path.Join("/b", tp))
	default:
		c.shorten(b, rnd.Float64())
	}
}

func (c *damagedCluster) start(b *simulator.Node) {
	if !b.HasProcess() {
		c.Note("%s starts", b.Name())
		b.Start()
	}
}

// stop stops a broker cleanly, and waits for that.
func (c *damagedCluster) stop(b *simulator.Node) {
	if !b.HasProcess() {
		return
	}
	c.Note("%s stops", b.Name())
	b.Stop()
}

func (c *damagedCluster) kill(b *simulator.Node) {
	if b.HasProcess() {
		c.Note("%s is killed", b.Name())
		b.Kill()
	}
}

// wipe removes directories of a broker that does not run.
func (c *damagedCluster) wipe(b *simulator.Node, dirs ...string) {
	c.Note("%s loses %v", b.Name(), dirs)
	c.damage(b, func() {
		for _, dir := range dirs {
			c.must(b.Disk.RemoveAll(dir))
		}
	})
}

// shorten keeps a share of the bytes of each log of a broker that does not run. The host reboots, as after a power failure.
func (c *damagedCluster) shorten(b *simulator.Node, share float64) {
	c.Note("%s keeps %.0f %% of its logs", b.Name(), 100*share)
	b.Boots++
	c.damage(b, func() {
		for _, tp := range c.Watched {
			keep := int64(share * float64(len(simulator.LogOf(b.Disk, tp))))
			c.shortenLog(b.Disk, path.Join("/a", tp.String()), keep)
			c.shortenLog(b.Disk, path.Join("/b", tp.String()), keep)
		}
	})
}

// shortenLog keeps the first bytes of a log's segments, if the directory exists.
func (c *damagedCluster) shortenLog(disk *vfstest.Mem, dir string, keep int64) {
	entries, _ := disk.ReadDir(dir)
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), ".log") {
			continue
		}
		f, err := disk.OpenFile(path.Join(dir, e.Name()), os.O_RDWR, 0)
		c.must(err)
		size, err := f.Size()
		c.must(err)
		c.must(f.Truncate(min(size, keep)))
		c.must(f.Sync())
		c.must(f.Close())
		keep -= min(size, keep)
	}
}

func (c *damagedCluster) must(err error) {
	if err != nil {
		c.T.Fatal(err)
	}
}

// damage runs do, and notes the records that the broker's disk had before, and that no disk has afterwards.
func (c *damagedCluster) damage(b *simulator.Node, do func()) {
	lost := c.recordsOn(b)
	do()
	for _, other := range c.Nodes {
		for r := range c.recordsOn(other) {
			delete(lost, r)
		}
	}
	for r := range lost {
		c.destroyed[r] = true
	}
}

// recordsOn returns the records in a broker's logs, up to the first damaged batch of each.
func (c *damagedCluster) recordsOn(b *simulator.Node) map[placedRecord]bool {
	found := map[placedRecord]bool{}
	for _, tp := range c.Watched {
		log, _ := intact(simulator.LogOf(b.Disk, tp))
		for len(log) > 0 {
			var batch record.Batch
			batch, log, _ = record.Next(log)
			for r, err := range batch.Records(1 << 20) {
				c.must(err)
				found[placedRecord{tp.Partition, batch.Offset(r), string(r.Value)}] = true
			}
		}
	}
	return found
}

// finish starts all brokers, waits until all replicas are in sync, checks their records, and ends the simulation.
func (c *damagedCluster) finish() {
	for _, b := range c.Nodes {
		c.start(b)
	}
	healed := c.AwaitSettled() && c.AwaitLeaders() && c.Within(time.Minute, "all replicas equal", c.replicasEqual)
	c.Close()
	c.checkOffsetsUsedOnce()
	if healed {
		c.checkAcknowledged()
	}
	c.T.Logf("%d records acknowledged, %d destroyed with their last replica", len(c.acknowledged), len(c.destroyed))
	c.Report()
}

func (c *damagedCluster) replicasEqual() bool {
	for _, tp := range c.Watched {
		first := string(simulator.LogOf(c.Nodes[0].Disk, tp))
		for _, b := range c.Nodes[1:] {
			if string(simulator.LogOf(b.Disk, tp)) != first {
				return false
			}
		}
	}
	return true
}

// checkOffsetsUsedOnce reports a record whose offset is not above those of the records that were acknowledged before it.
func (c *damagedCluster) checkOffsetsUsedOnce() {
	last := map[int32]placedRecord{}
	for _, r := range c.acknowledged {
		if before, found := last[r.partition]; found && r.offset <= before.offset {
			c.Violation("%+v was acknowledged after %+v", r, before)
		}
		last[r.partition] = r
	}
}

// checkAcknowledged reports the acknowledged records that the brokers have lost although a disk had them.
func (c *damagedCluster) checkAcknowledged() {
	for _, b := range c.Nodes {
		there := c.recordsOn(b)
		var first placedRecord
		gone := 0
		for _, r := range c.acknowledged {
			if !there[r] && !c.destroyed[r] {
				first = cmp.Or(first, r)
				gone++
			}
		}
		if gone > 0 {
			c.Violation("broker %d lacks %d of %d acknowledged records that a disk had, first %+v", b.ID, gone, len(c.acknowledged), first)
		}
	}
}
