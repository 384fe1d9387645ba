package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// watch asks every broker for leaders and end offsets, all the time, and records wrong answers.
// Like other clients, it sends the latest known leader epoch. So a replaced leader that does
// not know of its successor does not answer.
type watch struct {
	t       *testing.T
	topic   string
	rate    *requestRate
	brokers []*kgo.Client // client i asks broker i+1

	mu      sync.Mutex
	leaders map[partitionEpoch]int32 // the leader of a partition in an epoch
	epochs  [faultPartitions]int32   // the latest epoch of each partition
	latest  [faultPartitions]int64   // the highest reported end offset of each partition
	last    []*kmsg.MetadataResponse // the last answer of each broker; nil if it did not answer
	wrong   []string                 // recorded faults
	answers int                      // number of reported end offsets
}

type partitionEpoch struct{ partition, epoch int32 }

func newWatch(t *testing.T, c *harness.Cluster, rate *requestRate, topic string) *watch {
	w := &watch{t: t, topic: topic, rate: rate, leaders: map[partitionEpoch]int32{}, last: make([]*kmsg.MetadataResponse, len(c.Members))}
	for _, addr := range c.Addrs() {
		w.brokers = append(w.brokers, client(t, []string{addr}))
	}
	return w
}

// watchPause is the time between two rounds of requests to a broker, at full speed.
const watchPause = 20 * time.Millisecond

// run watches until ctx ends.
func (w *watch) run(ctx context.Context) {
	var running sync.WaitGroup
	for i := range w.brokers {
		running.Go(func() {
			for ctx.Err() == nil {
				w.look(ctx, i)
				w.rate.sleep(watchPause)
			}
		})
	}
	running.Wait()
}

// look sends one round of requests to one broker.
func (w *watch) look(ctx context.Context, i int) {
	m := describe(ctx, w.brokers[i], w.topic)
	w.mu.Lock()
	w.last[i] = m
	if m != nil {
		for _, p := range m.Topics[0].Partitions {
			if p.Leader >= 0 {
				w.leads(p.Leader, partitionEpoch{p.Partition, p.LeaderEpoch})
			}
		}
	}
	floor, epochs := w.latest, w.epochs
	w.mu.Unlock()

	ask := kmsg.NewPtrListOffsetsRequest()
	ask.ReplicaID = -1
	topic := kmsg.NewListOffsetsRequestTopic()
	topic.Topic = w.topic
	for p := range int32(faultPartitions) {
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Partition, partition.Timestamp, partition.CurrentLeaderEpoch = p, -1, epochs[p]
		topic.Partitions = append(topic.Partitions, partition)
	}
	ask.Topics = append(ask.Topics, topic)
	bounded, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	resp, err := w.brokers[i].SeedBrokers()[0].Request(bounded, ask)
	if err != nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions {
		if p.ErrorCode != 0 { // the broker does not lead this partition
			continue
		}
		w.answers++
		w.leads(int32(i+1), partitionEpoch{p.Partition, p.LeaderEpoch})
		if p.Offset < floor[p.Partition] {
			w.bad("broker %d says that partition %d ends at %d, after an answer of %d", i+1, p.Partition, p.Offset, floor[p.Partition])
		}
		w.latest[p.Partition] = max(w.latest[p.Partition], p.Offset)
	}
}

// leads records the leader of a partition in an epoch. The caller must hold mu.
func (w *watch) leads(leader int32, r partitionEpoch) {
	if before, known := w.leaders[r]; known && before != leader {
		w.bad("partition %d has two leaders in epoch %d, brokers %d and %d", r.partition, r.epoch, before, leader)
	}
	w.leaders[r] = leader
	w.epochs[r.partition] = max(w.epochs[r.partition], r.epoch)
}

func (w *watch) bad(format string, args ...any) {
	const enough = 20
	if len(w.wrong) < enough {
		w.wrong = append(w.wrong, fmt.Sprintf(format, args...))
	}
}

// allLed reports whether all brokers except the victim know a leader for each partition, and
// the leader is not the victim.
func (w *watch) allLed(victim int) bool {
	return w.everywhere(victim, func(p *kmsg.MetadataResponseTopicPartition) bool { return p.Leader > 0 && int(p.Leader) != victim })
}

// allInSync reports whether all brokers see all replicas in sync.
func (w *watch) allInSync() bool {
	return w.everywhere(0, func(p *kmsg.MetadataResponseTopicPartition) bool {
		return p.Leader > 0 && len(p.ISR) == len(p.Replicas)
	})
}

// preferredLead reports whether all brokers see the preferred replicas as leaders.
func (w *watch) preferredLead() bool {
	return w.everywhere(0, func(p *kmsg.MetadataResponseTopicPartition) bool { return p.Leader == p.Replicas[0] })
}

// ledBy reports whether any broker sees the given broker as a leader.
func (w *watch) ledBy(broker int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.last, func(m *kmsg.MetadataResponse) bool {
		return m != nil && slices.ContainsFunc(m.Topics[0].Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return int(p.Leader) == broker })
	})
}

// unregistered reports whether all other brokers have removed a broker from their metadata.
func (w *watch) unregistered(broker int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, m := range w.last {
		if i+1 != broker && (m == nil || slices.ContainsFunc(m.Brokers, func(b kmsg.MetadataResponseBroker) bool { return int(b.NodeID) == broker })) {
			return false
		}
	}
	return true
}

func (w *watch) everywhere(victim int, is func(*kmsg.MetadataResponseTopicPartition) bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, m := range w.last {
		if i+1 == victim {
			continue
		}
		if m == nil || len(m.Topics[0].Partitions) != faultPartitions {
			return false
		}
		for j := range m.Topics[0].Partitions {
			if !is(&m.Topics[0].Partitions[j]) {
				return false
			}
		}
	}
	return true
}

// report fails the test for all recorded faults.
func (w *watch) report() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, wrong := range w.wrong {
		w.t.Error(wrong)
	}
	w.t.Logf("%d latest offsets were answered, %d leader epochs seen", w.answers, len(w.leaders))
}
