package cluster

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// perTopic is the number of partitions of each topic. The controller sends a thousand partitions in
// a request, so some topics are divided between two requests.
const perTopic = 400

// longSession is the timeout of ZooKeeper sessions in this test. No test step waits for it, because
// every broker stops cleanly, which ends its session.
const longSession = 30 * time.Second

// slowly is the time limit of steps that involve all partitions.
const slowly = 4 * time.Minute

// TestMixedRestarts restarts the brokers of a cluster one after the other. Two of them are Kafka
// 3.9.2, and one is ours. After its restart a broker must never return a topic with only some of its
// partitions, and it must keep all high watermarks that it had stored. Two brokers lose a replica of a
// compacted topic while they are stopped, and replicate it again.
//
// The first case has 400 partitions. The others take minutes. They run only if CLUSTER_PARTITIONS sets
// the number of partitions, as scripts/torture mixed does.
func TestMixedRestarts(t *testing.T) {
	partitions := harness.FromEnvironment(t, "CLUSTER_PARTITIONS", 0)
	for _, tt := range []struct {
		name       string
		partitions int
		first      []int // the brokers that start first; one of them becomes the controller
		restarts   []int
	}{
		// After the second restart Kafka has the controller.
		{"Kafka under ours and ours under Kafka", perTopic, []int{ourBroker}, []int{1, ourBroker}},
		{"ours is controller", partitions, []int{ourBroker}, []int{1, 2, ourBroker}},
		{"theirs is controller", partitions, []int{1}, []int{ourBroker, 2, 1}},
	} {
		if tt.partitions == 0 {
			continue
		}
		t.Run(tt.name, func(t *testing.T) {
			// When it stops, Kafka syncs all logs. More threads do it in parallel.
			m := startMixed(t, tt.first, longSession, "num.recovery.threads.per.data.dir=16", "log.cleaner.backoff.ms=200", "replica.high.watermark.checkpoint.interval.ms=1000")
			m.mayCreateMany()
			m.compact()
			var topics []string
			for len(topics) < tt.partitions/perTopic {
				topic := fmt.Sprint("restarted-", len(topics))
				m.fill(topic)
				topics = append(topics, topic)
			}
			for _, id := range tt.restarts {
				m.restart(id, topics)
			}
			m.mayCreateMany() // with another controller
		})
	}
}

// fill creates a topic and writes a record to each partition.
func (m *mixed) fill(topic string) {
	m.t.Helper()
	m.admin.SetTimeoutMillis(int32(slowly.Milliseconds()))
	if _, err := m.admin.CreateTopic(within(m.t, slowly), perTopic, 3, nil, topic); err != nil {
		m.t.Fatalf("create %s: %v", topic, err)
	}
	records := make([]*kgo.Record, perTopic)
	for p := range records {
		records[p] = &kgo.Record{Topic: topic, Partition: int32(p), Value: []byte("value")}
	}
	if err := m.client.ProduceSync(within(m.t, slowly), records...).FirstErr(); err != nil {
		m.t.Fatalf("produce to %s: %v", topic, err)
	}
	m.t.Logf("created and filled %s", topic)
}

// mayCreateMany checks that a request can create 12,000 partitions. Controllers of later releases of
// Kafka allow fewer.
func (m *mixed) mayCreateMany() {
	m.t.Helper()
	controller := m.controller()
	valid, err := m.admin.ValidateCreateTopics(within(m.t, slowly), 12_000, 3, nil, "many")
	if err == nil {
		err = valid.Error()
	}
	if err != nil {
		m.t.Errorf("a topic with 12,000 partitions, with broker %d as the controller: %v", controller, err)
		return
	}
	m.t.Logf("the controller, broker %d, allows 12,000 partitions in a request", controller)
}

// restart restarts a broker. Meanwhile it checks the broker's metadata and the high watermarks that it
// has stored.
func (m *mixed) restart(id int, topics []string) {
	t, b := m.t, m.cluster.Member(id)
	t.Helper()
	all := perTopic * len(topics)
	checkpoint := filepath.Join(b.Options.Dirs[0], "replication-offset-checkpoint")
	// A follower learns the high watermark only from the next response of its leader. Wait for all
	// brokers: a new leader starts with the high watermark that it knows, and its followers take that
	// over, even if it is lower than theirs.
	for _, member := range m.cluster.Members {
		file := filepath.Join(member.Options.Dirs[0], filepath.Base(checkpoint))
		upTo(slowly).Until(t, "all brokers have stored all high watermarks", func() bool { return written(t, file, topics[0]) == all })
	}
	stopping := time.Now()
	b.Terminate(slowly)
	stopped := time.Since(stopping)
	m.loseCompacted(id)
	if n := written(t, checkpoint, topics[0]); n != all {
		t.Fatalf("broker %d stopped with %d high watermarks in its checkpoint, want %d", id, n, all)
	}
	began := time.Now()
	stop := make(chan struct{})
	var watching sync.WaitGroup
	least := all
	watching.Go(func() {
		for {
			least = min(least, written(t, checkpoint, topics[0]))
			select {
			case <-stop:
				return
			case <-time.After(50 * time.Millisecond):
			}
		}
	})
	c := client(t, []string{m.cluster.Addrs()[id-1]}, kgo.RetryTimeout(time.Second))
	watching.Go(func() {
		parts := map[string]int{}
		for {
			if told := describe(t.Context(), c); told != nil {
				for _, topic := range told.Topics {
					if n := len(topic.Partitions); strings.HasPrefix(*topic.Topic, "restarted-") && topic.ErrorCode == 0 && n != perTopic && n != parts[*topic.Topic] {
						t.Errorf("broker %d returned %d partitions of %s, want %d, %v after its restart", id, n, *topic.Topic, perTopic, time.Since(began).Round(time.Millisecond))
						parts[*topic.Topic] = n
					}
				}
			}
			select {
			case <-stop:
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	})
	b.Start()
	ready := time.Since(began)
	upTo(slowly).Until(t, "all replicas are in sync again", func() bool {
		told := describe(t.Context(), c)
		if told == nil {
			return false
		}
		n := 0
		for _, topic := range told.Topics {
			for _, p := range topic.Partitions {
				if strings.HasPrefix(*topic.Topic, "restarted-") && len(p.ISR) == 3 {
					n++
				}
			}
		}
		return n == all
	})
	close(stop)
	watching.Wait()
	m.checkCompacted(id)
	t.Logf("broker %d stopped in %v, was ready after %v and in sync after %v", id, stopped.Round(time.Millisecond), ready.Round(time.Millisecond), time.Since(began).Round(time.Millisecond))
	if least != all {
		t.Errorf("after its restart broker %d had only %d high watermarks in its checkpoint for a while, want %d", id, least, all)
	}
}

// written returns the number of partitions of this test's topics that have a high watermark in a
// checkpoint.
func written(t *testing.T, checkpoint, topic string) (n int) {
	t.Helper()
	f, err := os.Open(checkpoint)
	if err != nil {
		t.Errorf("high watermarks: %v", err)
		return 0
	}
	defer f.Close()
	prefix := topic[:strings.LastIndex(topic, "-")+1]
	for lines := bufio.NewScanner(f); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if len(words) != 3 || !strings.HasPrefix(words[0], prefix) {
			continue
		}
		if offset, err := strconv.Atoi(words[2]); err == nil && offset > 0 {
			n++
		}
	}
	return n
}
