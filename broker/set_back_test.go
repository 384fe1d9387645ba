package broker_test

import (
	"fmt"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// TestSetBack sets the broker that has stopped last back from 500 records to 100. All 500 must survive, unless a script says otherwise.
func TestSetBack(t *testing.T) {
	scripts := map[string]func(c *lostDisks){
		"a replica has fetched the short log": func(c *lostDisks) {
			c.setBackUnnoticed()
			c.wipe(c.Nodes[2], "/a")
			c.startInOrder(1, 3)
			c.awaitISRWithout(2)
			c.startInOrder(2)
			c.awaitLeader(2)
		},
		"the offsets that the short leader has handed out are skipped": func(c *lostDisks) {
			c.setBackUnnoticed()
			c.startInOrder(1)
			c.awaitLeader(1)
			c.writeWithAcks1(1, 600)
			c.startInOrder(2, 3)
			c.awaitLeader(2)
			c.AwaitSettled()
			if end := c.Nodes[1].MainLog(0).EndOffset(); end != 700 {
				c.Violation("the log continues at %d, want 700", end)
			}
		},
		"the short log leads after a gap if all others are lost": func(c *lostDisks) {
			c.setBackUnnoticed()
			c.wipe(c.Nodes[1], "/a")
			c.startInOrder(1)
			c.awaitLeader(1)
			c.startInOrder(3)
			c.awaitOutdated(2)
			c.kill(c.Nodes[2])
			c.wipe(c.Nodes[2], "/a")
			epoch := c.epochOfBroker1()
			c.startInOrder(2, 3)
			c.awaitLeader(1)
			if c.epochOfBroker1() == epoch {
				c.Violation("broker 1 leads again in epoch %d", epoch)
			}
			c.wantNextOffset(leastGuess, greatestGuess)
		},
		"only a replica may object": func(c *lostDisks) {
			c.objectToBroker1(9)
			c.writeUpTo(1, 11)
		},
		"a leader that has committed other records overrules": func(c *lostDisks) {
			c.setMinInSync(1)
			c.setBackUnnoticed()
			c.startInOrder(1)
			c.awaitLeader(1)
			c.acknowledged = c.acknowledged[:100]
			c.writeUpTo(1, 101)
			c.startInOrder(2)
			c.awaitAside(2, 100, 499)
		},
	}
	for name, end := range map[string]func(*lostDisks, *simulator.Node){"clean stop": (*lostDisks).stop, "crash": (*lostDisks).kill} {
		scripts["the generation shows a copy of a running broker after its "+name] = func(c *lostDisks) {
			c.writeUpTo(1, 100)
			time.Sleep(10 * time.Second) // for the checkpoints
			copied := map[string][]byte{}
			c.copyFiles(c.Nodes[0], "/a", copied)
			c.writeUpTo(1, 500)
			if name == "crash" {
				time.Sleep(time.Minute)
			}
			c.stopInOrder(3, 2)
			end(c, c.Nodes[0])
			c.putBack(copied)
			c.startInOrder(1)
			c.awaitOutdated(2, 3)
		}
	}
	for _, minInSync := range []int{1, 2} {
		scripts[fmt.Sprint("the generation shows it, min.insync.replicas=", minInSync)] = func(c *lostDisks) {
			c.setMinInSync(minInSync)
			c.setBackTo100(c.stop)
			c.startInOrder(1)
			c.awaitOutdated(2, 3)
			c.kill(c.Nodes[0]) // the directory has a new generation now
			c.startInOrder(1)
			time.Sleep(2 * waitLimit)
			c.awaitOutdated(2, 3)
		}
		scripts[fmt.Sprint("only a follower can notice it, min.insync.replicas=", minInSync)] = func(c *lostDisks) {
			c.setMinInSync(minInSync)
			c.setBackUnnoticed()
			c.startInOrder(1)
			c.awaitLeader(1)
			c.startInOrder(3)
			c.awaitOutdated(2)
			c.kill(c.Nodes[0])
			c.stopInOrder(3)
			c.startInOrder(1)
			c.awaitOutdated(2, 3)
		}
	}
	runLostDisks(t, nil, scripts)
}

// setBackTo100 ends broker 1 at 100 records, and copies its disk. At 500 records it stops all brokers, broker 1 last, and puts that
// copy back. The host does not reboot.
func (c *lostDisks) setBackTo100(end func(*simulator.Node)) {
	first := c.Nodes[0]
	c.writeUpTo(1, 100)
	end(first)
	copied := map[string][]byte{}
	c.copyFiles(first, "/a", copied)
	c.startInOrder(1)
	c.AwaitSettled()
	leader := slices.IndexFunc(c.Nodes, func(b *simulator.Node) bool { return b.Broker().Leads(simulator.MainPartition(0)) })
	c.writeUpTo(int32(leader+1), 500)
	time.Sleep(time.Second) // the followers learn the high watermark
	c.stopInOrder(3, 2, 1)
	c.putBack(copied)
}

// setBackUnnoticed is setBackTo100 with a copy that has no generation, so that the start shows nothing.
func (c *lostDisks) setBackUnnoticed() {
	c.setBackTo100(c.kill)
	c.must(c.Nodes[0].Disk.Remove("/a/gracchus-generation"))
}

// putBack replaces the log directory of broker 1.
func (c *lostDisks) putBack(copied map[string][]byte) {
	first := c.Nodes[0]
	c.must(first.Disk.RemoveAll("/a"))
	for name, data := range copied {
		c.must(first.Disk.MkdirAll(path.Dir(name), 0o755))
		c.must(vfs.WriteFileAtomic(first.Disk, name, data))
	}
}

func (c *lostDisks) copyFiles(b *simulator.Node, dir string, to map[string][]byte) {
	entries, err := b.Disk.ReadDir(dir)
	c.must(err)
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			c.copyFiles(b, name, to)
			continue
		}
		to[name], err = vfs.ReadFile(b.Disk, name, 1<<30)
		c.must(err)
	}
}

// writeUpTo writes to partition 0 until so many records are acknowledged.
func (c *lostDisks) writeUpTo(leader int32, records int) {
	defer c.client.Close()
	for range records - len(c.acknowledged) {
		if err := c.write(c.client, leader, 0); err != nil {
			c.Violation("write: %v", err)
			return
		}
	}
}

// writeWithAcks1 writes one batch to partition 0.
func (c *lostDisks) writeWithAcks1(leader int32, records int) {
	defer c.client.Close()
	b := record.NewBuilder()
	for range records {
		b.Append(time.Now().UnixMilli(), nil, []byte("not committed"))
	}
	batch, err := b.Build()
	c.must(err)
	req := simulator.ProduceRequest(0, batch)
	req.Acks = 1
	resp, err := c.client.Ask(leader, req, simulator.ProduceVersion, 3*time.Second)
	if err != nil {
		c.Violation("write: %v", err)
		return
	}
	c.wantNoError("write", resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
}

func (c *lostDisks) epochOfBroker1() int32 {
	p, err := c.Nodes[0].Broker().Parts().Replicas.Partition(simulator.MainPartition(0))
	c.must(err)
	_, epoch := p.Leader()
	return epoch
}

// objectToBroker1 claims that a broker has 500 committed records in partition 0.
func (c *lostDisks) objectToBroker1(follower int32) {
	log := logend.Log{End: logend.End{Offset: 500}, Committed: 500}
	objections := logend.Objections{simulator.MainPartition(0): {LeaderEpoch: c.epochOfBroker1(), Log: log}}
	c.Nodes[0].Broker().Parts().Replicas.HearObjections(follower, objections)
}

// awaitOutdated waits until broker 1 reports that it was set back, and waits for these brokers without a limit.
func (c *lostDisks) awaitOutdated(awaited ...int32) {
	fits := func(w replicastatus.Wait) bool {
		return w.Partition == 0 && w.Doubt == "outdated" && slices.Equal(w.For, awaited) && w.Until.IsZero()
	}
	c.Within(electionTime, fmt.Sprint("the outdated log waits for ", awaited), func() bool {
		b := c.Nodes[0].Broker()
		return b != nil && !b.Leads(simulator.MainPartition(0)) && slices.ContainsFunc(b.Parts().Replicas.Waits(), fits)
	})
}

func (c *lostDisks) awaitISRWithout(id int32) {
	c.Within(electionTime, "the others are in sync", func() bool {
		return c.EverywhereExcept(c.Nodes[id-1], func(p *cluster.Partition) bool { return len(p.ISR) == 2 })
	})
}

func (c *lostDisks) awaitAside(id int32, first, last int64) {
	c.Within(electionTime, fmt.Sprintf("offsets %d to %d are aside", first, last), func() bool {
		files := c.Nodes[id-1].Broker().Parts().Store.Directories.AsideFiles()
		return len(files) == 1 && files[0].First == first && files[0].Last == last
	})
}
