package cluster

import (
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

// TestTieredClients lets consumers with their default settings read remote records, each from its own topic. Halfway
// they meet a missing object, and then a store that is away. They must wait, and get each record once and in order.
// Producers go on meanwhile.
func TestTieredClients(t *testing.T) {
	t.Parallel()
	const records = 2000
	consumers := map[string]func(t *testing.T, addr, topic string) *seen{
		"java": defaultJava, "kcat": defaultKcat, "sarama": defaultSarama, "franz": defaultFranz,
	}
	store := harness.StartFakeStore(t)
	c := harness.StartCluster(t, harness.ClusterOptions{Brokers: 1, Embedded: true, Session: steadySession,
		Properties: slices.Concat(store.Properties(), quickTiering)})
	m, broker, objects := c.Member(1), client(t, c.Addrs(), kgo.ProducerBatchMaxBytes(20_000)), openBucket(t, store.Store)
	gaps := map[string]manifest{}
	for topic := range consumers {
		create(t, broker, topic, 1, 1, topicSettings(coldSettings("segment.bytes=200000")...))
		produceBytes(t, broker, topic, 1, records)
		awaitCold(t, m, topic, 0)
		segments := objects.manifests(topic)
		gaps[topic] = segments[len(segments)/2]
	}
	store.Server.Inject(func(r *http.Request) buckettest.Fault {
		if topic, _, _ := strings.Cut(buckettest.Key(r), "-"); buckettest.Key(r) == gaps[topic].key+".log" {
			return buckettest.Missing
		}
		return buckettest.None
	})
	read := map[string]*seen{}
	for topic, start := range consumers {
		read[topic] = start(t, m.Addr, topic)
	}
	for topic, s := range read {
		s.awaitExactly(t, int(gaps[topic].Segment.StartOffset))
		awaitFailure(t, broker, topic, tierstatus.Read, tierstatus.Missing)
	}
	store.Server.SetFault(buckettest.Away)
	for topic, s := range read {
		produceBytes(t, broker, topic, 1, records)
		awaitFailure(t, broker, topic, tierstatus.Read, tierstatus.Unavailable)
		s.awaitExactly(t, int(gaps[topic].Segment.StartOffset))
	}
	store.Server.SetFault(buckettest.None)
	for topic, s := range read {
		s.awaitExactly(t, 2*records)
		awaitCold(t, m, topic, 0)
	}
}

// awaitExactly waits until the consumer has the first n records, and checks that it has no others.
func (s *seen) awaitExactly(t *testing.T, n int) {
	t.Helper()
	upTo(tieredPatience).Until(t, fmt.Sprintf("%s has read %d records", s.name, n), func() bool { return s.count() >= n })
	s.check(t)
	if got := s.count(); got != n {
		t.Fatalf("%s has read %d records, want %d", s.name, got, n)
	}
}

func defaultJava(t *testing.T, addr, topic string) *seen {
	return readWithProgram(t, "Java", harness.Kafka(t, "tool", "org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", addr,
		"--topic", topic, "--partition", "0", "--offset", "earliest",
		"--property", "print.partition=true", "--property", "print.offset=true", "--property", "print.value=false"))
}

func defaultKcat(t *testing.T, addr, topic string) *seen {
	return readWithProgram(t, "kcat", exec.Command(harness.Fetch(t, "kcat"), "-b", addr, "-C", "-t", topic, "-u", "-q", "-f", `%p %o\n`))
}

func defaultSarama(t *testing.T, addr, topic string) *seen {
	consumer, err := sarama.NewConsumer([]string{addr}, nil)
	if err != nil {
		t.Fatal(err)
	}
	partition, err := consumer.ConsumePartition(topic, 0, sarama.OffsetOldest)
	if err != nil {
		t.Fatal(err)
	}
	s := &seen{name: "sarama", offsets: map[int32][]int64{}}
	var reading sync.WaitGroup
	reading.Go(func() {
		for m := range partition.Messages() {
			s.add(m.Partition, m.Offset)
		}
	})
	t.Cleanup(func() { partition.AsyncClose(); reading.Wait(); consumer.Close() })
	return s
}

func defaultFranz(t *testing.T, addr, topic string) *seen {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumeTopics(topic))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(consumer.Close)
	return pollFranz(t, consumer)
}
