package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestReassignPartitionsCommand runs Kafka 3.9.2's ReassignPartitionsCommand with Kafka and with
// Gracchus, and compares the output. There is one broker of each. A second replica is on a broker that
// does not run, so moves to it stay in progress.
func TestReassignPartitionsCommand(t *testing.T) {
	t.Parallel()
	tools := startTools(t)
	brokers := [2]*harness.Broker{
		harness.StartKafka(t, harness.Options{ZooKeeper: harness.ZooKeeper(t), Properties: []string{"broker.id=1"}}),
		startTarget(t, harness.Targets(t)[0], harness.Options{Properties: []string{"broker.id=1"}}),
	}
	for _, b := range brokers {
		createOnBroker9(t, b.Addr)
	}
	dir := t.TempDir()
	write := func(name, content string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	plan := func(partitions ...string) string {
		return `{"version":1,"partitions":[` + strings.Join(partitions, ",") + `]}`
	}
	move := func(topic string, partition int, replicas string) string {
		return fmt.Sprintf(`{"topic":"%s","partition":%d,"replicas":[%s]}`, topic, partition, replicas)
	}
	write("TOPICS", `{"version":1,"topics":[{"topic":"one"}]}`)
	write("DONE", plan(move("two", 0, "1"), move("one", 0, "1")))
	write("STUCK", plan(move("two", 1, "9")))
	write("MORE", plan(move("two", 2, "1")))
	write("BAD", plan(move("two", 0, "1,7")))
	write("TWICE", plan(move("two", 0, "1,1")))
	write("UNKNOWN", plan(move("nowhere", 0, "1")))
	write("MALFORMED", `{"version":1,"partitions":`)
	for command := range strings.Lines(reassignCommands) {
		words := strings.Fields(command)
		if words[0] == "STUCK" { // the tool itself refuses brokers that do not run
			for _, b := range brokers {
				moveToBroker9(t, b.Addr)
			}
			continue
		}
		for i, word := range words {
			if _, err := os.Stat(filepath.Join(dir, word)); err == nil {
				words[i] = filepath.Join(dir, word)
			}
		}
		var said [2][]string
		for i, b := range brokers {
			said[i] = normalise(tools.run("org.apache.kafka.tools.reassign.ReassignPartitionsCommand", append([]string{"--bootstrap-server", b.Addr}, words...)...))
		}
		compareLines(t, strings.TrimSpace(command), said[1], said[0])
		t.Logf("%s\n\t%s", strings.TrimSpace(command), strings.Join(said[0], "\n\t"))
	}
}

// createOnBroker9 creates the topic "one", and the topic "two" with replicas on broker 9.
func createOnBroker9(t *testing.T, addr string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	req := kmsg.NewPtrCreateTopicsRequest()
	for name, assignment := range map[string][][]int32{"one": {{1}}, "two": {{9, 1}, {1, 9}, {1, 9}}} {
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, -1, -1
		for i, replicas := range assignment {
			topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: replicas})
		}
		req.Topics = append(req.Topics, topic)
	}
	if _, err := req.RequestWith(t.Context(), client); err != nil {
		t.Fatal(err)
	}
	for led := 0; led < 4; { // the answer does not wait for replicas on broker 9
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client)
		if err != nil {
			t.Fatal(err)
		}
		led = 0
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				if p.Leader == 1 {
					led++
				}
			}
		}
	}
}

// moveToBroker9 begins a move that cannot end.
func moveToBroker9(t *testing.T, addr string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "two", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: 1, Replicas: []int32{9}}}}}
	if resp, err := req.RequestWith(t.Context(), client); err != nil || resp.ErrorCode != 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("answer %+v, error %v", resp, err)
	}
}

const reassignCommands = `--list
	--generate --topics-to-move-json-file TOPICS --broker-list 1
	--generate --topics-to-move-json-file TOPICS --broker-list 1,7
	--execute --reassignment-json-file DONE
	--verify --reassignment-json-file DONE --preserve-throttles
	--list
	--execute --reassignment-json-file STUCK
	STUCK
	--list
	--verify --reassignment-json-file STUCK --preserve-throttles
	--execute --reassignment-json-file MORE
	--execute --reassignment-json-file MORE --additional
	--list
	--cancel --reassignment-json-file STUCK --preserve-throttles
	--cancel --reassignment-json-file STUCK --preserve-throttles
	--list
	--verify --reassignment-json-file MORE --preserve-throttles
	--execute --reassignment-json-file BAD
	--execute --reassignment-json-file TWICE
	--execute --reassignment-json-file UNKNOWN
	--verify --reassignment-json-file UNKNOWN --preserve-throttles
	--execute --reassignment-json-file MALFORMED
	--verify --reassignment-json-file DONE
	--cancel --reassignment-json-file DONE`
