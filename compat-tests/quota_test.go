package compat

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// quotaCluster has a Gracchus broker and a Kafka broker. Kafka uses the ZooKeeper inside of the Gracchus broker. Both log in there
// with a password, and the znodes belong to their user.
type quotaCluster struct {
	*harness.Cluster
	ours, kafka *harness.Member
	tools       *tools
}

func startQuotaCluster(t *testing.T) quotaCluster {
	t.Helper()
	tools := startTools(t)
	login := loginFile(t, map[string]string{
		"Server": digestModule + ` required user_kafka="zk secret"`, "Client": digestModule + ` required username="kafka" password="zk secret"`,
	})
	c := harness.StartCluster(t, harness.ClusterOptions{Brokers: 2, Kafka: []int{2}, Embedded: true,
		JavaOpts: login + " -Dzookeeper.sessionRequireClientSASLAuth=true", Properties: []string{"zookeeper.set.acl=true", "password.encoder.secret=a secret"}})
	return quotaCluster{Cluster: c, ours: c.Member(1), kafka: c.Member(2), tools: tools}
}

// config runs Kafka's tool against a broker, and returns what it prints.
func (c quotaCluster) config(m *harness.Member, command string) []string {
	command = strings.ReplaceAll(strings.TrimSpace(command), "BROKER", fmt.Sprint(m.ID))
	said := c.tools.run("kafka.admin.ConfigCommand", append([]string{"--bootstrap-server", m.Addr}, strings.Fields(command)...)...)
	return withoutBroker(said, m)
}

// Kafka's own tool must say the same of Gracchus and of Kafka.
func TestQuotaCommands(t *testing.T) {
	t.Parallel()
	c := startQuotaCluster(t)
	commands := slices.Collect(strings.Lines(configCommands))
	said := make([][]string, len(commands))
	for i, command := range commands {
		said[i] = c.config(c.ours, command)
	}
	for i, command := range commands {
		var want []string
		// Kafka shows a change of a broker only after it has applied it.
		poll.Within(10 * time.Second).Reaches(func() bool {
			want = c.config(c.kafka, command)
			return !strings.Contains(command, "--describe") || slices.Equal(want, said[i])
		})
		compareLines(t, strings.TrimSpace(command), said[i], want)
	}
}

// Quotas that are set with one broker must hold on the other, and both must throttle clients for the same times. These times follow
// the real clock.
func TestThrottleTimes(t *testing.T) {
	c := startQuotaCluster(t)
	// Each broker applies what was set with the other one.
	c.config(c.kafka, "--alter --entity-type clients --entity-name measured --add-config producer_byte_rate=100000")
	c.config(c.ours, "--alter --entity-type clients --entity-name measured --add-config consumer_byte_rate=100000")
	for _, m := range c.Members {
		if said := strings.Join(c.config(m, "--describe --entity-type clients --entity-name measured"), "\n"); !strings.Contains(said, "producer_byte_rate=100000") || !strings.Contains(said, "consumer_byte_rate=100000") {
			t.Errorf("broker %d says %s", m.ID, said)
		}
	}
	client := franz(t, c.ours.Broker)
	for _, m := range c.Members {
		req := kmsg.NewPtrCreateTopicsRequest()
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = fmt.Sprint("on", m.ID), -1, -1
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Replicas: []int32{int32(m.ID)}})
		req.Topics, req.TimeoutMillis = append(req.Topics, topic), 30_000
		resp, err := req.RequestWith(within(t, 60*time.Second), client)
		if err != nil || resp.Topics[0].ErrorCode != 0 {
			t.Fatalf("create a topic on broker %d: %v, %+v", m.ID, err, resp)
		}
	}
	if _, err := kadm.NewClient(client).CreateTopic(within(t, time.Minute), 1, 2, nil, "both"); err != nil {
		t.Fatal(err)
	}
	var others []*kgo.Client
	for _, m := range c.Members {
		others = append(others, franz(t, m.Broker, kgo.ClientID("other"), kgo.UnknownTopicRetries(-1)))
	}
	produceToEach := func() {
		t.Helper()
		for i, m := range c.Members {
			if err := others[i].ProduceSync(within(t, 30*time.Second), &kgo.Record{Topic: fmt.Sprint("on", m.ID), Value: []byte("x")}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	produceToEach() // a client waits for seconds if a broker does not know its new topic yet

	type measured struct{ produce, fetch []time.Duration }
	results := make(chan measured, len(c.Members))
	for _, m := range c.Members {
		go func() {
			load := quotaLoad{t: t, addr: m.Addr, topic: fmt.Sprint("on", m.ID)}
			results <- measured{load.produce(), load.fetch()}
		}()
	}
	// Others are served meanwhile. The throttled client waits for seconds, and they for milliseconds.
	served := 0
	for ; len(results) < len(c.Members); served++ {
		produceToEach()
	}
	if served < 10 {
		t.Errorf("another client got only %d answers of each broker while one was throttled", served)
	}
	a, b := <-results, <-results
	for _, pair := range [][2][]time.Duration{{a.produce, b.produce}, {a.fetch, b.fetch}} {
		t.Logf("throttle times: %v and %v", pair[0], pair[1])
		if len(pair[0]) != len(pair[1]) || slices.Max(pair[0]) == 0 {
			t.Fatal("the broker did not throttle the client")
		}
		for i := range pair[0] {
			// The length of the window jumps by a sample of one second, so some milliseconds can make this
			// difference, plus rounding.
			if d := (pair[0][i] - pair[1][i]).Abs(); d > 1050*time.Millisecond {
				t.Errorf("request %d: throttled for %v and %v", i, pair[0][i], pair[1][i])
			}
		}
	}
}

// configCommands are run with both brokers. BROKER is the id of the broker.
const configCommands = `--alter --entity-type users --entity-name alice --add-config producer_byte_rate=1024,consumer_byte_rate=2048,request_percentage=50.5,controller_mutation_rate=3
	--alter --entity-type users --entity-default --add-config producer_byte_rate=1
	--alter --entity-type users --entity-name alice --entity-type clients --entity-name app --add-config request_percentage=1
	--alter --entity-type clients --entity-name app --add-config consumer_byte_rate=5
	--alter --entity-type clients --entity-default --add-config consumer_byte_rate=6000000000
	--alter --entity-type ips --entity-name 127.0.0.9 --add-config connection_creation_rate=7
	--alter --entity-type ips --entity-default --add-config connection_creation_rate=2147483647
	--describe --entity-type users
	--describe --entity-type users --entity-name alice
	--describe --entity-type users --entity-type clients
	--describe --entity-type clients
	--describe --entity-type ips
	--alter --entity-type users --entity-name alice --add-config producer_byte_rate=1.5
	--alter --entity-type users --entity-name alice --add-config nonsense=1
	--alter --entity-type ips --entity-name ::1 --add-config connection_creation_rate=7
	--alter --entity-type users --entity-name alice --delete-config producer_byte_rate,consumer_byte_rate,request_percentage,controller_mutation_rate
	--alter --entity-type users --entity-default --delete-config producer_byte_rate
	--alter --entity-type users --entity-name alice --entity-type clients --entity-name app --delete-config request_percentage
	--alter --entity-type clients --entity-name app --delete-config consumer_byte_rate
	--alter --entity-type clients --entity-default --delete-config consumer_byte_rate
	--alter --entity-type ips --entity-name 127.0.0.9 --delete-config connection_creation_rate
	--alter --entity-type ips --entity-default --delete-config connection_creation_rate
	--describe --entity-type users
	--alter --entity-type brokers --entity-name BROKER --add-config log.retention.ms=1000000000,listener.name.plaintext.ssl.keystore.password=hush
	--describe --entity-type brokers --entity-name BROKER
	--alter --entity-type brokers --entity-name BROKER --add-config log.dirs=/x
	--alter --entity-type brokers --entity-name BROKER --add-config ssl.keystore.location=/x
	--alter --entity-type brokers --entity-name BROKER --add-config log.retention.ms=x
	--alter --entity-type brokers --entity-default --add-config listener.name.plaintext.ssl.keystore.location=/x
	--alter --entity-type brokers --entity-default --add-config log.retention.ms=2000000000
	--describe --entity-type brokers --entity-name BROKER
	--describe --entity-type brokers --entity-default
	--alter --entity-type brokers --entity-name BROKER --delete-config log.retention.ms,listener.name.plaintext.ssl.keystore.password
	--alter --entity-type brokers --entity-default --delete-config log.retention.ms
`

var stackTrace = regexp.MustCompile(`^\s+at |^\s*\.\.\. \d+ more`)

// withoutBroker returns the lines that a tool has printed, without what differs between two brokers.
func withoutBroker(said string, m *harness.Member) []string {
	var lines []string
	for line := range strings.Lines(said) {
		if line = strings.TrimRight(line, "\n"); stackTrace.MatchString(line) {
			continue
		}
		line = strings.ReplaceAll(line, fmt.Sprint("broker ", m.ID), "broker N")
		line = strings.ReplaceAll(line, fmt.Sprintf("name='%d'", m.ID), "name='N'")
		lines = append(lines, strings.ReplaceAll(line, m.Addr, "ADDRESS"))
	}
	slices.Sort(lines) // Kafka's order is that of a hash table
	return lines
}

// quotaLoad sends the same requests to one broker as fast as it takes them, as the client "measured".
type quotaLoad struct {
	t     *testing.T
	addr  string
	topic string
}

const quotaBatch = 100_000 // a tenth of the window

// produce returns the throttle times of 13 requests.
func (l quotaLoad) produce() []time.Duration {
	value := kmsg.Record{Value: make([]byte, quotaBatch-200)}
	partition := kmsg.NewProduceRequestTopicPartition()
	partition.Records = sealed(kmsg.RecordBatch{Magic: 2, PartitionLeaderEpoch: -1, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1,
		FirstTimestamp: time.Now().UnixMilli(), MaxTimestamp: time.Now().UnixMilli(), Records: appendRecord(nil, value)})
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic, topic.Partitions = l.topic, append(topic.Partitions, partition)
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks, req.TimeoutMillis, req.Topics = 8, 1, 10_000, append(req.Topics, topic)
	return l.send(req, 13)
}

// fetch returns the throttle times of 13 requests, of which each asks for one batch.
func (l quotaLoad) fetch() []time.Duration {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes = quotaBatch
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic, topic.Partitions = l.topic, append(topic.Partitions, partition)
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxBytes, req.MinBytes, req.SessionEpoch, req.Topics = 11, quotaBatch, 1, -1, append(req.Topics, topic)
	return l.send(req, 13)
}

func (l quotaLoad) send(req kmsg.Request, times int) (throttled []time.Duration) {
	c, err := net.Dial("tcp", l.addr)
	if err != nil {
		l.t.Error(err)
		return nil
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(2 * time.Minute))
	format := kmsg.NewRequestFormatter(kmsg.FormatterClientID("measured"))
	for i := range times {
		var size [4]byte
		_, err := c.Write(format.AppendRequest(nil, req, int32(i)))
		if err == nil {
			_, err = io.ReadFull(c, size[:])
		}
		response := make([]byte, binary.BigEndian.Uint32(size[:]))
		if err == nil {
			_, err = io.ReadFull(c, response)
		}
		resp := req.ResponseKind()
		if err == nil {
			err = resp.ReadFrom(response[4:])
		}
		if err != nil {
			l.t.Errorf("%s %d: %v", kmsg.NameForKey(req.Key()), i, err)
			return throttled
		}
		ms, _ := resp.(kmsg.ThrottleResponse).Throttle()
		throttled = append(throttled, time.Duration(ms)*time.Millisecond)
	}
	return throttled
}
