package broker_test

import (
	"encoding/binary"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica"
)

// Producers that follow only hints keep writing through planned stops and moves. They wait briefly, and lose
// nothing with acks=1, although the followers are always some records behind.
func TestPlannedMoves(t *testing.T) {
	for name, event := range map[string]func(*plannedCluster){
		"restart":                   func(c *plannedCluster) { c.restart(c.controller()%3 + 1) },
		"restart of the controller": func(c *plannedCluster) { c.restart(c.controller()) },
		"reassignment":              func(c *plannedCluster) { c.reassign([]int32{2, 3}, []int32{1, 3}, []int32{1, 2}) },
		"brokers swap leaderships": func(c *plannedCluster) {
			c.reassign([]int32{2, 1, 3}, []int32{1, 2, 3})
			req := kmsg.NewPtrElectLeadersRequest()
			c.ask(c.controller(), req, 1)
			c.awaitPreferred()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newPlannedCluster(t)
				defer c.Report()
				defer c.Close()
				var producers []*hintProducer
				var running sync.WaitGroup
				stop := make(chan struct{})
				for p := range int32(simulator.MainPartitionCount) {
					for _, acks := range []int16{replica.AcksLeader, replica.AcksAll} {
						producer := &hintProducer{partition: p, leader: p + 1, acks: acks, acknowledged: map[int64]uint64{}}
						producers = append(producers, producer)
						running.Go(func() { producer.run(c, stop) })
					}
				}
				time.Sleep(300 * time.Millisecond)
				event(c)
				time.Sleep(time.Second)
				close(stop)
				running.Wait()
				time.Sleep(time.Second) // the last records are committed
				for _, p := range producers {
					p.check(c)
				}
			})
		})
	}
}

// plannedCluster has three brokers with the default settings, and slow links between them.
type plannedCluster struct{ *simulator.Cluster }

const plannedLinkDelay = 15 * time.Millisecond

func newPlannedCluster(t *testing.T) *plannedCluster {
	c := &plannedCluster{simulator.New(t, simulator.Config{Brokers: 3, Seed: 1})}
	c.Watched = simulator.MainPartitions()
	c.StartNodes()
	c.AwaitBrokers()
	w := c.NewWire()
	defer w.Close()
	if err := simulator.CreateSpreadTopic(w, simulator.MainTopic, 3, map[string]string{"min.insync.replicas": "2"}); err != nil {
		t.Error(err)
	}
	time.Sleep(6 * time.Second) // the controller's first rebalance is over
	for from := range int32(3) {
		for _, to := range []int32{(from + 1) % 3, (from + 2) % 3} {
			c.Net.SetQuality(simulator.BrokerHost(from+1), simulator.BrokerHost(to+1), simnet.Quality{Delay: plannedLinkDelay})
		}
	}
	return c
}

func (c *plannedCluster) controller() int32 {
	return c.Nodes[0].Broker().Parts().View.Snapshot().ControllerID()
}

func (c *plannedCluster) ask(broker int32, req kmsg.Request, version int16) kmsg.Response {
	w := c.NewWire()
	defer w.Close()
	resp, err := w.Ask(broker, req, version, 10*time.Second)
	if err != nil {
		c.T.Errorf("%T to broker %d: %v", req, broker, err)
	}
	return resp
}

func (c *plannedCluster) restart(id int32) {
	c.Nodes[id-1].Terminate()
	c.Nodes[id-1].Restart()
	c.Within(simulator.StartLimit, "the broker runs again", func() bool { return c.Runs(id) })
	c.awaitPreferred()
}

func (c *plannedCluster) awaitPreferred() {
	c.Within(6*time.Second, "the preferred replicas lead", func() bool {
		for i := range int32(simulator.MainPartitionCount) {
			if p, _ := c.Nodes[0].Broker().Parts().View.Snapshot().Partition(simulator.MainPartition(i)); p.Leader != p.Replicas[0] {
				return false
			}
		}
		return true
	})
}

// reassign gives the first partitions other replicas.
func (c *plannedCluster) reassign(replicas ...[]int32) {
	topic := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: simulator.MainTopic}
	for p, ids := range replicas {
		topic.Partitions = append(topic.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: int32(p), Replicas: ids})
	}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = append(req.Topics, topic)
	c.ask(c.controller(), req, 0)
	c.Within(time.Second, "the partitions have moved", func() bool {
		p, _ := c.Nodes[0].Broker().Parts().View.Snapshot().Partition(simulator.MainPartition(0))
		return p.Replicas[0] == replicas[0][0]
	})
}

// hintProducer writes to one partition, and never asks for metadata.
type hintProducer struct {
	partition, leader, epoch int32
	acks                     int16
	acknowledged             map[int64]uint64 // values by offset
	longest                  time.Duration    // between two acknowledgements
}

func (p *hintProducer) run(c *plannedCluster, stop <-chan struct{}) {
	w := c.NewWire()
	defer w.Close()
	last := time.Now()
	for value := uint64(uint16(p.acks)) << 32; !async.IsClosed(stop); value++ {
		builder := record.NewBuilder()
		builder.Append(time.Now().UnixMilli(), nil, binary.BigEndian.AppendUint64(nil, value))
		batch, _ := builder.Build() // the broker refuses an empty batch
		req := kmsg.NewPtrProduceRequest()
		req.Acks = p.acks
		req.Topics = []kmsg.ProduceRequestTopic{{Topic: simulator.MainTopic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.partition, Records: batch}}}}
		resp, err := w.Ask(p.leader, req, 10, 10*time.Second)
		if err != nil {
			c.T.Errorf("partition %d: broker %d has given no hint: %v", p.partition, p.leader, err)
			return
		}
		p.longest = max(p.longest, time.Since(last))
		switch r := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]; {
		case r.ErrorCode == 0:
			if _, taken := p.acknowledged[r.BaseOffset]; taken {
				c.T.Errorf("partition %d, acks=%d: offset %d was acknowledged twice", p.partition, p.acks, r.BaseOffset)
			}
			p.acknowledged[r.BaseOffset], last = value, time.Now()
		case r.ErrorCode != kerr.NotLeaderForPartition.Code:
			c.T.Errorf("partition %d: %v", p.partition, kerr.ErrorForCode(r.ErrorCode))
		case r.CurrentLeader.LeaderEpoch > p.epoch:
			p.leader, p.epoch = r.CurrentLeader.LeaderID, r.CurrentLeader.LeaderEpoch
		}
		time.Sleep(plannedLinkDelay)
	}
}

func (p *hintProducer) check(c *plannedCluster) {
	c.T.Logf("partition %d, acks=%d: %d records, longest wait %v", p.partition, p.acks, len(p.acknowledged), p.longest)
	if p.longest > 400*time.Millisecond {
		c.T.Errorf("partition %d, acks=%d: waited %v", p.partition, p.acks, p.longest)
	}
	q := kmsg.NewFetchRequestTopicPartition()
	q.Partition, q.PartitionMaxBytes = p.partition, 1<<20
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: simulator.MainTopic, Partitions: []kmsg.FetchRequestTopicPartition{q}}}
	records := c.ask(p.leader, req, simulator.FetchVersion).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches
	for batch, rest, err := record.Next(records); err == nil; batch, rest, err = record.Next(rest) {
		for r, err := range batch.Records(1 << 20) {
			if err == nil && p.acknowledged[batch.BaseOffset()] == binary.BigEndian.Uint64(r.Value) {
				delete(p.acknowledged, batch.BaseOffset())
			}
		}
	}
	if len(p.acknowledged) > 0 {
		c.T.Errorf("partition %d, acks=%d: %d acknowledged records are lost", p.partition, p.acks, len(p.acknowledged))
	}
}

// A leader loses its power, and leads again long before replica.socket.timeout.ms has ended its followers' old fetches.
func TestFollowersLeaveSilentLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPlannedCluster(t)
		defer c.Report()
		defer c.Close()
		id := c.controller()%3 + 1
		c.Nodes[id-1].PowerOff(c.Random(1))
		time.Sleep(simulator.SessionTimeout + 2*time.Second)
		c.Nodes[id-1].Start()
		c.Within(simulator.StartLimit, "the broker runs again", func() bool { return c.Runs(id) })
		c.awaitPreferred()
		p := &hintProducer{partition: id - 1, leader: id, acks: replica.AcksAll, acknowledged: map[int64]uint64{}}
		stop := make(chan struct{})
		time.AfterFunc(time.Second, func() { close(stop) })
		p.run(c, stop)
		p.check(c)
	})
}
