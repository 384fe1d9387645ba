package broker_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// The large cluster has more partitions than one request of the controller. The small heap has room for them, but not for an
// estimate of a kilobyte each, nor for their controller.
const (
	largeTopics, largeTopicPartitions = 120, 100
	largePartitions                   = largeTopics * largeTopicPartitions
	smallHeap                         = 8 << 20
)

// startMember starts a member whose environment has been changed.
func startMember(t *testing.T, h *simulator.Host, id int, change func(*broker.Env)) *simulator.Broker {
	t.Helper()
	properties := simulator.MemberProperties(id)
	properties["log.dirs"] = "/a"
	env := h.Env()
	change(&env)
	b := simulator.NewBroker(t, env, properties)
	if err := b.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return b
}

// writeLargeTopics writes the znodes of topics whose only replica is on an absent broker.
func writeLargeTopics(t *testing.T, zk *session.Client) {
	t.Helper()
	const absent = 9
	state, err := zkmeta.PartitionState{Leader: zkmeta.NoLeader, ISR: []int32{absent}, ControllerEpoch: 1}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	for i := range largeTopics {
		name := fmt.Sprint("t", i)
		assignment, err := zkmeta.NewTopicAssignment(protocol.NewTopicID(), slices.Repeat([][]int32{{absent}}, largeTopicPartitions)).Encode()
		if err != nil {
			t.Fatal(err)
		}
		ops := []session.Op{
			session.Create(zkmeta.TopicPath(name), assignment, session.Persistent),
			session.Create(zkmeta.TopicPartitionsPath(name), nil, session.Persistent),
		}
		for number := range int32(largeTopicPartitions) {
			tp := protocol.TopicPartition{Topic: name, Partition: number}
			ops = append(ops, session.Create(zkmeta.PartitionPath(tp), nil, session.Persistent))
			ops = append(ops, session.Create(zkmeta.PartitionStatePath(tp), state, session.Persistent))
		}
		if _, err := zk.Do1(t.Context(), 0, session.Multi(ops...)); err != nil {
			t.Fatal(err)
		}
	}
}

// countedConn counts the bytes that are written.
type countedConn struct {
	net.Conn
	written *atomic.Int64
}

func (c countedConn) Write(b []byte) (int, error) {
	c.written.Add(int64(len(b)))
	return c.Conn.Write(b)
}

// A small broker joins a large cluster. It leaves the election to a larger broker, which sends it almost nothing.
func TestSmallBrokerInLargeCluster(t *testing.T) {
	race.Skip(t, "it is about many partitions, which the race detector makes slow")
	synctest.Test(t, func(t *testing.T) {
		z := simulator.NewHostZooKeeper(t, simulator.NewHost())
		z.Start()
		defer z.Stop()
		writer := z.Host.Neighbour().Start(t, simulator.MemberProperties(4))
		controller := writer.Parts().Controller
		if err := controller.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		writeLargeTopics(t, writer.Parts().ZK.Session())
		simulator.Stop(t, writer)

		first := z.Host.Neighbour().Start(t, simulator.MemberProperties(1))
		small := startMember(t, z.Host.Neighbour(), 2, func(e *broker.Env) { e.HeapBytes = smallHeap })
		defer simulator.Stop(t, small)
		if n := small.Parts().View.Snapshot().PartitionCount(); n != largePartitions || !small.Parts().Health.Serves(t.Context()).Yes {
			t.Errorf("the small broker knows %d partitions, want %d, and to be ready", n, largePartitions)
		}

		var sent atomic.Int64
		next := startMember(t, z.Host.Neighbour(), 3, func(e *broker.Env) {
			dial := e.Dial
			e.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				c, err := dial(ctx, address)
				switch {
				case err == nil && address == simulator.MemberAddress(2):
					return countedConn{c, &sent}, nil
				case err == nil && address == simulator.ZooKeeperAddress:
					return slowConn{c}, nil
				}
				return c, err
			}
		})
		defer simulator.Stop(t, next)
		simulator.Stop(t, first)
		time.Sleep(5 * time.Second)
		if s := small.Parts().View.Snapshot(); s.ControllerID() != 3 || s.PartitionCount() != largePartitions {
			t.Errorf("broker %d is the controller of %d partitions, want 3", s.ControllerID(), s.PartitionCount())
		}
		if n := sent.Load(); n > largePartitions {
			t.Errorf("the new controller has sent %d bytes, want less than one for each partition", n)
		}
	})
}

// slowConn makes its broker the last in an election.
type slowConn struct{ net.Conn }

func (c slowConn) Write(b []byte) (int, error) {
	time.Sleep(time.Millisecond)
	return c.Conn.Write(b)
}

// Kafka's controller sends all partitions in one request.
func TestSmallBrokerTakesWholeMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := simulator.NewHostZooKeeper(t, simulator.NewHost())
		z.Start()
		defer z.Stop()
		h := z.Host.Neighbour()
		b := startMember(t, h, 1, func(e *broker.Env) { e.HeapBytes = smallHeap })
		defer simulator.Stop(t, b)
		c := h.Client(t, kgo.SeedBrokers(simulator.MemberAddress(1)))
		defer c.Close()
		req := kmsg.NewPtrUpdateMetadataRequest()
		req.ControllerID, req.ControllerEpoch = 7, 7
		for i := range largeTopics {
			topic := kmsg.UpdateMetadataRequestTopicState{Topic: fmt.Sprint("t", i), TopicID: protocol.NewTopicID()}
			for number := range int32(largeTopicPartitions) {
				replicas := []int32{7, 8, 9}
				p := kmsg.UpdateMetadataRequestTopicPartition{Partition: number, Leader: 7, ISR: replicas, Replicas: replicas}
				topic.PartitionStates = append(topic.PartitionStates, p)
			}
			req.TopicStates = append(req.TopicStates, topic)
		}
		resp, err := req.RequestWith(t.Context(), c.SeedBrokers()[0])
		if n := b.Parts().View.Snapshot().PartitionCount(); err != nil || resp.ErrorCode != 0 || n != largePartitions {
			t.Errorf("the broker knows %d of %d partitions; response %+v, error %v", n, largePartitions, resp, err)
		}
	})
}

// A broker that the controller does not reach serves clients after a while, but is not ready.
func TestNotReadyWithoutMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := simulator.NewHostZooKeeper(t, simulator.NewHost())
		z.Start()
		defer z.Stop()
		var reachable atomic.Bool
		h := z.Host.Neighbour()
		controller := startMember(t, h, 1, func(e *broker.Env) {
			dial := e.Dial
			e.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				if address == simulator.MemberAddress(2) && !reachable.Load() {
					return nil, errors.New("no route")
				}
				return dial(ctx, address)
			}
		})
		defer simulator.Stop(t, controller)
		c := h.Client(t, kgo.SeedBrokers(simulator.MemberAddress(1)))
		defer c.Close()
		simulator.CreateTopicOnBrokers(t, c, "t", "1", 1)
		properties := simulator.MemberProperties(2)
		properties["gracchus.failover.timeout.ms"] = "0" // as beside Kafka; fail-over has a check of its own
		b := z.Host.Neighbour().Start(t, properties)
		defer simulator.Stop(t, b)
		if got := b.Parts().Health.Serves(t.Context()); got.Yes || !strings.Contains(got.Text, "has not told this broker the topics") {
			t.Errorf("without metadata: %q", got.Text)
		}
		reachable.Store(true)
		time.Sleep(5 * time.Second)
		if got := b.Parts().Health.Serves(t.Context()); !got.Yes {
			t.Errorf("with metadata: %q", got.Text)
		}
	})
}
