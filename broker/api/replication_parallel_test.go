package api

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// The tests of this file run in simulated time, so the cores of the host do not matter. With -v they log their rates.
// These are estimates: each connection and each file has its own speed, and nothing limits their sum.

// backlogFactor multiplies the backlogs. GRACCHUS_SIMULATED_BACKLOG=16 gives steadier rates. These tests are no benchmarks,
// because a bubble needs a test.
func backlogFactor(t *testing.T) int {
	factor, err := strconv.Atoi(cmp.Or(os.Getenv("GRACCHUS_SIMULATED_BACKLOG"), "1"))
	if err != nil {
		t.Fatal(err)
	}
	return factor
}

// slowNodes starts two brokers of a host with so many cores. A message takes 250 µs, and a write to a file 50 µs. Both
// also take 1 ms for each MB.
func slowNodes(t *testing.T, cores int, properties ...string) *nodes {
	m := sizing.Of(48<<30, cores)
	// A trim would wait for the mutex of a log whose write sleeps, and that stops the clock of a bubble.
	ns := newNodes(t, 0, append(properties, "gracchus.durable=false")...)
	ns.sizes = replica.Sizes{Fetchers: m.ReplicaFetchers, ResponseBytes: m.ReplicaResponseBytes(), TransferSteps: m.TransferSteps()}
	ns.network.steady = func(bytes int) time.Duration { return 250*time.Microsecond + time.Duration(bytes) }
	ns.slowDisks = func(c vfstest.Call) time.Duration {
		if c.Op != vfstest.OpWrite || !strings.HasSuffix(c.Name, ".log") {
			return 0
		}
		return 50*time.Microsecond + time.Duration(c.Len)
	}
	ns.startAll(2)
	return ns
}

// replicateBacklog returns the MB a second at which broker 2 replicates partitions from broker 1. Each has so many batches.
func (ns *nodes) replicateBacklog(partitions, batches int, records []byte, adding ...int32) float64 {
	var changes []replica.RoleChange
	for n := range int32(partitions) {
		tp := protocol.TopicPartition{Topic: "t", Partition: n}
		ns.partitions[tp] = &decided{id: topicID("t"), replicas: []int32{1, 2}, isr: []int32{1}, leader: 1}
		ns.send(tp, 1)
		for range batches {
			if _, err := ns.partition(1, tp).Append(slices.Clone(records), replica.AppendRequest{ProduceVersion: 11, Acks: replica.AcksLeader}); err != nil {
				ns.t.Fatal(err)
			}
		}
		changes = append(changes, replica.RoleChange{Partition: tp, TopicID: topicID("t"), Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1}, Adding: adding, IsNew: true})
	}
	ns.tellAll()
	begun := time.Now()
	errs, err := ns.brokers[2].replicas.Roles.Apply(ns.t.Context(), 1, changes)
	if err := errors.Join(append(errs, err)...); err != nil {
		ns.t.Fatal(err)
	}
	for _, c := range changes {
		isReplicated := func() bool { return ns.log(2, c.Partition).EndOffset() >= ns.log(1, c.Partition).EndOffset() }
		poll.Within(10*time.Second-time.Since(begun)).Every(100*time.Microsecond).Until(ns.t, fmt.Sprint(c.Partition, " is replicated"), isReplicated)
	}
	return float64(partitions*batches*len(records)) / 1e6 / time.Since(begun).Seconds()
}

func TestFetchersReplicateInParallel(t *testing.T) {
	rates := map[int]float64{}
	for _, fetchers := range []int{1, 4, 16} {
		synctest.Test(t, func(t *testing.T) {
			ns := slowNodes(t, 2, fmt.Sprint("num.replica.fetchers=", fetchers))
			rates[fetchers] = ns.replicateBacklog(16, 2*backlogFactor(t), batch(1, 256<<10))
			t.Logf("%d fetchers: %.0f MB/s", fetchers, rates[fetchers])
		})
	}
	if rates[4] < 3*rates[1] || rates[16] < 10*rates[1] {
		t.Errorf("the rates are %v, want them nearly in proportion to the fetchers", rates)
	}
}

func TestReassignmentFollowsTheCores(t *testing.T) {
	for _, c := range []struct {
		partitions int
		gain       float64
	}{{1, 1.4}, {16, 12}} {
		rates := map[int]float64{}
		for _, cores := range []int{2, 64} {
			synctest.Test(t, func(t *testing.T) {
				rates[cores] = slowNodes(t, cores).replicateBacklog(c.partitions, 16/c.partitions*backlogFactor(t), batch(1, 1000<<10), 2)
				t.Logf("%d partitions, %d cores: %.0f MB/s", c.partitions, cores, rates[cores])
			})
		}
		if rates[64] < c.gain*rates[2] {
			t.Errorf("%d partitions: the rates are %v, want %v times as much with 64 cores", c.partitions, rates, c.gain)
		}
	}
}

// While the number of fetchers changes under load, all records are replicated and committed, and the ISRs stay.
func TestNumberOfFetchersChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions, rounds = 12, 60
		ns := newNodes(t, 2)
		ns.network.rng, ns.network.delay = rand.New(rand.NewPCG(1, 2)), 5*time.Millisecond
		var all []protocol.TopicPartition
		for n := range int32(partitions) {
			all = append(all, protocol.TopicPartition{Topic: "t", Partition: n})
			ns.create(all[n], 1, 2)
		}
		end := int64(0)
		for _, last := range []int{5, 2, 20, 1} {
			for round := range rounds {
				for _, tp := range all {
					ns.append(1, tp, "record")
				}
				if round%3 == 0 {
					ns.brokers[2].replicas.SetFetchers(1 + round%7)
				}
				time.Sleep(time.Millisecond)
			}
			ns.brokers[2].replicas.SetFetchers(last)
			waitIdle()
			end += rounds
			for _, tp := range all {
				ns.same(tp, end, 1, 2)
				if hw := ns.log(1, tp).HighWatermark(); hw != end {
					t.Errorf("%v is committed up to %d, want %d", tp, hw, end)
				}
			}
			if got, want := ns.network.open(), min(last, partitions); got != want || len(ns.alters) > 0 {
				t.Errorf("%d connections and %d changes of ISRs, want %d and none", got, len(ns.alters), want)
			}
		}
	})
}

// open returns the number of connections that their dialer has not closed.
func (n *faultyNetwork) open() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.conns)
}

func (c *faultyConn) Close() error {
	c.network.mu.Lock()
	delete(c.network.conns, c)
	c.network.mu.Unlock()
	return c.Conn.Close()
}

// The markers of a large request are written by several goroutines, each once, and in order within a partition.
func TestMarkersAreWrittenInParallel(t *testing.T) {
	const partitions = 128
	took := map[int]time.Duration{}
	for _, writers := range []int{1, 8} {
		synctest.Test(t, func(t *testing.T) {
			ns := slowNodes(t, 2)
			topic := kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: "t"}
			for n := range int32(partitions) {
				tp := protocol.TopicPartition{Topic: "t", Partition: n}
				ns.partitions[tp] = &decided{id: topicID("t"), replicas: []int32{1}, isr: []int32{1}, leader: 1}
				ns.send(tp, 1)
				topic.Partitions = append(topic.Partitions, n)
			}
			req := kmsg.NewPtrWriteTxnMarkersRequest()
			for epoch := range int16(2) { // a partition refuses the earlier epoch after the later one
				req.Markers = append(req.Markers, kmsg.WriteTxnMarkersRequestMarker{ProducerID: 1, ProducerEpoch: epoch, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{topic}})
				topic.Partitions = slices.Clone(topic.Partitions)
				slices.Reverse(topic.Partitions) // the two markers of the last partitions follow each other closely
			}
			n := ns.brokers[1]
			h := txnHandlers{replicas: n.replicas, coordinators: n.coordinators, markerWriters: writers}
			begun, w := time.Now(), newMarkersWait(req)
			h.startMarkerWriters(req, w)
			if err := errors.Join(w.wait(t.Context(), time.Second)...); err != nil {
				t.Fatal(err)
			}
			took[writers] = time.Since(begun)
			t.Logf("%d writers: %v", writers, took[writers])
			for tp := range ns.partitions {
				if end := ns.log(1, tp).EndOffset(); end != 2 {
					t.Errorf("%v has %d markers, want 2", tp, end)
				}
			}
		})
	}
	if 3*took[8] > took[1] {
		t.Errorf("the markers took %v, want at most a third with eight writers", took)
	}
}

func TestSmallerResponsesOfLeadersAreCounted(t *testing.T) {
	for _, c := range []struct {
		memory  int64
		batches int
		want    bool
	}{{1 << 20, 4, true}, {4 << 20, 1, false}, {64 << 20, 8, false}} {
		synctest.Test(t, func(t *testing.T) {
			ns := newNodes(t, 0)
			ns.sizes = replica.Sizes{ResponseBytes: c.memory}
			ns.startAll(2)
			ns.replicateBacklog(4, c.batches, batch(1, 256<<10))
			if u := ns.brokers[2].replicas.Budgets()[0]; (u.Full > 0) != c.want {
				t.Errorf("%+v: the usage is %+v", c, u)
			}
		})
	}
}
