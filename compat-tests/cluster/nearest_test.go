package cluster

import (
	"bufio"
	"context"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// seen are the offsets that a consumer has got, by partition.
type seen struct {
	mu      sync.Mutex
	name    string
	offsets map[int32][]int64
	n       int
}

func (s *seen) add(partition int32, offset int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.offsets[partition] = append(s.offsets[partition], offset)
	s.n++
}

func (s *seen) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.n
}

// check fails the test unless the consumer got each record once, in order.
func (s *seen) check(t *testing.T) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for p, offsets := range s.offsets {
		for i, at := range offsets {
			if at != int64(i) {
				t.Errorf("%s, partition %d: record %d has offset %d", s.name, p, i, at)
				break
			}
		}
	}
}

// of returns the offsets of a partition.
func (s *seen) of(partition int32) []int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.offsets[partition])
}

// readWithFranz reads partitions with franz-go in a rack.
func readWithFranz(t *testing.T, c *harness.Cluster, topic, rack string, partitions []int32, opts ...kgo.Opt) *seen {
	from := map[int32]kgo.Offset{}
	for _, p := range partitions {
		from[p] = kgo.NewOffset().AtStart()
	}
	consumer := client(t, c.Addrs(), append(opts, kgo.Rack(rack), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}))...)
	return pollFranz(t, consumer)
}

// pollFranz polls a consumer until the test ends.
func pollFranz(t *testing.T, consumer *kgo.Client) *seen {
	s := &seen{name: "franz-go", offsets: map[int32][]int64{}}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { s.add(r.Partition, r.Offset) })
		}
	}()
	t.Cleanup(func() { cancel(); <-done })
	return s
}

var twoNumbers = regexp.MustCompile(`^\D*(\d+)\D+(\d+)\D*$`)

// readWithProgram reads a topic with a program that prints partition and offset of each record.
func readWithProgram(t *testing.T, name string, cmd *exec.Cmd) *seen {
	t.Helper()
	s := &seen{name: name, offsets: map[int32][]int64{}}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	cmd.Stderr = &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if m := twoNumbers.FindStringSubmatch(lines.Text()); m != nil {
				p, _ := strconv.ParseInt(m[1], 10, 32)
				at, _ := strconv.ParseInt(m[2], 10, 64)
				s.add(int32(p), at)
			}
		}
	}()
	t.Cleanup(func() {
		cmd.Process.Kill()
		<-done
		cmd.Wait()
		if t.Failed() {
			t.Logf("%s: %s", name, said.String())
		}
	})
	return s
}

// assign creates a topic with these replicas. The first one of each partition leads.
func assign(t *testing.T, c *kgo.Client, topic string, replicas ...[]int32) {
	t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	out := kmsg.NewCreateTopicsRequestTopic()
	out.Topic, out.NumPartitions, out.ReplicationFactor = topic, -1, -1
	for p, ids := range replicas {
		one := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
		one.Partition, one.Replicas = int32(p), ids
		out.ReplicaAssignment = append(out.ReplicaAssignment, one)
	}
	req.Topics = append(req.Topics, out)
	resp, err := req.RequestWith(within(t, 30*time.Second), c)
	if err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatalf("create %s: error %v, response %+v", topic, err, resp)
	}
}

// produceBytes writes n records with 1000 random bytes to each partition.
func produceBytes(t *testing.T, c *kgo.Client, topic string, partitions, n int) {
	t.Helper()
	random := rand.NewChaCha8([32]byte{})
	var records []*kgo.Record
	for p := range partitions {
		for range n {
			value := make([]byte, 1000)
			random.Read(value)
			records = append(records, &kgo.Record{Topic: topic, Partition: int32(p), Value: value})
		}
	}
	if err := c.ProduceSync(within(t, time.Minute), records...).FirstErr(); err != nil {
		t.Fatalf("produce to %s: %v", topic, err)
	}
}

// sent returns a function that returns how many bytes clients have received from each broker since.
func sent(c *harness.Cluster) func() []int64 {
	var before []int64
	for _, m := range c.Members {
		before = append(before, m.SentToClients())
	}
	return func() (since []int64) {
		for i, m := range c.Members {
			since = append(since, m.SentToClients()-before[i])
		}
		return since
	}
}

// TestNearestReplica checks that consumers of three kinds read from the replica in their rack, go on at
// the leader when this replica dies, and come back to it later. Each must get every record once. With
// Kafka 3.9.2 the test passes, too, but the records of the quiet topic need half a second each.
func TestNearestReplica(t *testing.T) {
	t.Parallel()
	const topic, partitions, records = "near", 1, 3000
	kcat := harness.Fetch(t, "kcat")
	c := harness.StartCluster(t, harness.ClusterOptions{Racks: true, Properties: []string{"auto.leader.rebalance.enable=false"}})
	producer := client(t, c.Addrs())
	assign(t, producer, topic, []int32{1, 2, 3})
	produceBytes(t, producer, topic, partitions, records)
	since := sent(c)
	consumers := []*seen{
		readWithFranz(t, c, topic, "rack-3", []int32{0}),
		readWithProgram(t, "kcat", exec.Command(kcat, "-b", strings.Join(c.Addrs(), ","), "-C", "-t", topic, "-o", "beginning", "-u", "-q", "-f", `%p %o\n`, "-X", "client.rack=rack-3")),
		readWithProgram(t, "Java", harness.Kafka(t, "tool", "org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", strings.Join(c.Addrs(), ","),
			"--topic", topic, "--partition", "0", "--offset", "earliest", "--consumer-property", "client.rack=rack-3",
			"--property", "print.partition=true", "--property", "print.offset=true", "--property", "print.value=false")),
	}
	total := 0
	read := func(more int, by ...*seen) {
		t.Helper()
		total += more * partitions
		for _, s := range by {
			upTo(time.Minute).Until(t, s.name+" has read all records", func() bool { return s.count() >= total })
			s.check(t)
		}
	}
	all := int64(len(consumers) * partitions * records * 1000)
	read(records, consumers...)
	if bytes := since(); bytes[2] < all || bytes[0]+bytes[1] > all/10 {
		t.Errorf("the consumers received %d bytes from the brokers, want all %d from the third", bytes, all)
	} else {
		t.Logf("bytes by broker: %d", bytes)
	}
	// A quiet topic: each record arrives without waiting for the follower's next fetch.
	began := time.Now()
	for range 10 {
		produceBytes(t, producer, topic, partitions, 1)
		read(1, consumers...)
	}
	t.Logf("ten records one after the other took %v", time.Since(began).Round(time.Millisecond))

	c.Member(3).Kill()
	for range 10 {
		produceBytes(t, producer, topic, partitions, 10)
	}
	read(100, consumers[0], consumers[2]) // librdkafka waits up to five minutes for the replica, also with Kafka
	c.Member(3).Start()
	upTo(30*time.Second).Until(t, "broker 3 is in sync again", func() bool {
		topics, err := kadm.NewClient(producer).ListTopics(within(t, 10*time.Second), topic)
		return err == nil && !slices.ContainsFunc(topics[topic].Partitions.Sorted(), func(p kadm.PartitionDetail) bool { return len(p.ISR) < 3 })
	})
	since = sent(c)
	for range 10 {
		produceBytes(t, producer, topic, partitions, records/10)
		read(records/10, consumers...)
	}
	if bytes := since(); bytes[2] < all/2 {
		t.Errorf("after the restart of the third broker, the consumers received %d bytes from the brokers, want most of %d from the third", bytes, all)
	} else {
		t.Logf("bytes by broker after the restart: %d", bytes)
	}
	for _, s := range consumers {
		if n := s.count(); n != total {
			t.Errorf("%s has read %d records, want %d", s.name, n, total)
		}
	}
}
