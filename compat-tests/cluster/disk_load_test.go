package cluster

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// diskTopics have the replicas of each partition.
var diskTopics = []struct {
	name     string
	minISR   int
	replicas [][]int32
}{
	{committedTopic, 1, [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}}},
	{"three-min2", 2, [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}}},
	{"two-min1", 1, [][]int32{{1, 2}}},
	{"two-min2", 2, [][]int32{{2, 3}}},
}

const (
	diskLoadPause  = 60 * time.Millisecond // between two writes of a client
	diskCommitters = 2
	committedTopic = "three-min1" // the groups commit offset 1 of its partition 0
)

// diskLoad slowly writes records with acks=all, and commits offsets. Its producer is not idempotent, because a fault
// may destroy the last replica of a record, and leave a gap in the sequence numbers.
type diskLoad struct {
	t        *testing.T
	cluster  *harness.Cluster
	book     *diskBook
	topics   []string           // with that of the committed offsets
	replicas map[string][]int32 // by log
	stop     func()
}

func startDiskLoad(t *testing.T, c *harness.Cluster) *diskLoad {
	ctx, cancel := context.WithCancel(t.Context())
	producer := client(t, c.Addrs(), kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProduceRequestTimeout(2*time.Second), kgo.RequestTimeoutOverhead(time.Second))
	// A repeated commit could be stored twice, and the book could not tell which one was acknowledged.
	committer := kadm.NewClient(client(t, c.Addrs(), kgo.RequestRetries(0)))
	var running sync.WaitGroup
	l := &diskLoad{t: t, cluster: c, book: newDiskBook(), topics: []string{offsetsTopic}, replicas: map[string][]int32{}}
	l.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(l.stop)
	for _, topic := range diskTopics {
		createAssigned(t, producer, topic.name, topic.replicas, fmt.Sprint("min.insync.replicas=", topic.minISR), "segment.bytes=8000")
		l.topics = append(l.topics, topic.name)
		for p, replicas := range topic.replicas {
			l.replicas[logName(topic.name, p)] = replicas
			running.Go(func() { l.produce(ctx, producer, topic.name, int32(p)) })
		}
	}
	for p := range faultPartitions {
		l.replicas[logName(offsetsTopic, p)] = []int32{1, 2, 3}
	}
	for i := range diskCommitters {
		running.Go(func() { l.commit(ctx, committer, i) })
	}
	return l
}

func (l *diskLoad) produce(ctx context.Context, producer *kgo.Client, topic string, partition int32) {
	last := int64(-1)
	for n := 0; ctx.Err() == nil; n++ {
		r, err := producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: partition, Value: fmt.Append(nil, n)}).First()
		if err == nil {
			if r.Offset <= last {
				l.t.Errorf("%s-%d has acknowledged offset %d after %d", topic, partition, r.Offset, last)
			}
			last = r.Offset
			l.book.acknowledge(storedData(r))
		}
		time.Sleep(diskLoadPause)
	}
}

// commit uses a new group each time, so that no later commit hides the loss of an earlier one.
func (l *diskLoad) commit(ctx context.Context, committer *kadm.Client, number int) {
	var offsets kadm.Offsets
	offsets.AddOffset(committedTopic, 0, 1, -1)
	for n := 0; ctx.Err() == nil; n++ {
		group := fmt.Sprintf("group-%d-%d", number, n)
		bounded, cancel := context.WithTimeout(ctx, 2*time.Second)
		err := committer.CommitAllOffsets(bounded, group, offsets)
		cancel()
		if err == nil {
			l.book.acknowledge(storedCommit(group))
		}
		time.Sleep(diskLoadPause)
	}
}

// awaitProgress waits for new acknowledgements from each partition. The first one may be that of an earlier write.
func (l *diskLoad) awaitProgress() {
	l.t.Helper()
	before := l.book.counts()
	slowPoller.UntilNil(l.t, "each partition acknowledges writes", func() error {
		now := l.book.counts()
		for log := range l.replicas {
			if now[log] < before[log]+2 {
				return fmt.Errorf("%s does not", log)
			}
		}
		return nil
	})
}

// read returns what clients get: all records, and the committed offsets of the groups in acked.
func (l *diskLoad) read(acked recordSet) recordSet {
	l.t.Helper()
	there := recordSet{}
	for _, topic := range diskTopics {
		for _, r := range readTopic(l.t, l.cluster, topic.name, kgo.ReadUncommitted()) {
			there[storedData(r)] = true
		}
	}
	var groups []string
	for r := range acked {
		if r == storedCommit(r.value) {
			groups = append(groups, r.value)
		}
	}
	maps.Copy(there, l.readCommits(groups))
	return there
}

func (l *diskLoad) readCommits(groups []string) recordSet {
	l.t.Helper()
	admin := kadm.NewClient(client(l.t, l.cluster.Addrs()))
	defer admin.Close()
	var fetched kadm.FetchOffsetsResponses
	slowPoller.UntilNil(l.t, "the committed offsets can be read", func() error {
		fetched = admin.FetchManyOffsets(within(l.t, 30*time.Second), groups...)
		return fetched.Error()
	})
	there := recordSet{}
	for group, response := range fetched {
		if offset, found := response.Fetched.Lookup(committedTopic, 0); found && offset.At == 1 {
			there[storedCommit(group)] = true
		}
	}
	return there
}
