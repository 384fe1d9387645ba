package compat

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestKafka4ConfiguresGroups runs kafka-configs of Kafka 4.3.1, and its kafka-topics, which reads pages of partitions.
func TestKafka4ConfiguresGroups(t *testing.T) {
	t.Parallel()
	b := harness.StartGracchus(t, harness.Options{})
	createTopic(t, b, "paged", 5, nil)
	jvm := &tools{t, startAnswering(t, harness.CompileJava(t, "kafka-4.3", "clients/kafka4/*.java", "clients/KafkaTools.java").Command("KafkaTools"))}
	tool := func(class, args string, want ...string) {
		t.Helper()
		out := jvm.run(class, append([]string{"--bootstrap-server", b.Addr}, strings.Fields(args)...)...)
		for _, part := range append(want, "\nEND 0\n") {
			if !strings.Contains(out, part) {
				t.Errorf("%s %s does not print %q:\n%s", class, args, part, out)
			}
		}
	}
	const configs = "kafka.admin.ConfigCommand"
	tool(configs, "--alter --entity-type groups --entity-name jobs --add-config share.delivery.count.limit=3,gracchus.retry.backoff.ms=[10,20]", "Completed")
	tool(configs, "--describe --entity-type groups", "group jobs", "share.delivery.count.limit=3", "gracchus.retry.backoff.ms=10,20")
	tool("org.apache.kafka.tools.TopicCommand", "--describe --topic paged --partition-size-limit-per-response 2", "PartitionCount: 5", "Partition: 4\tLeader: 1")
}

// TestGroupSettingsBesideKafka changes the settings of a group while Kafka 3.9.2, which does not know them, is
// the controller. That broker also leads a partition of a dead letter topic.
func TestGroupSettingsBesideKafka(t *testing.T) {
	t.Parallel()
	c := &featureCluster{t: t, zookeeper: harness.ZooKeeper(t)}
	kafka, options := harness.StartKafka(t, c.options(2)), c.options(1)
	gracchus := harness.StartGracchus(t, options)
	c.await(gracchus, "knows both brokers", func(m *kmsg.MetadataResponse) bool { return len(m.Brokers) == 2 })
	createTopic(t, kafka, "dlq.jobs", 2, nil)
	c.await(gracchus, "knows the topic", func(m *kmsg.MetadataResponse) bool { return len(m.Topics) == 1 })
	change := func(b *harness.Broker, kind kmsg.ConfigResourceType, resource, name, value string, want error) {
		t.Helper()
		req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kind, ResourceName: resource, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
		}}}
		resp, err := req.RequestWith(within(t, time.Minute), franz(t, b).SeedBrokers()[0])
		if err != nil || kerr.ErrorForCode(resp.Resources[0].ErrorCode) != want {
			t.Fatalf("%s=%s: got %+v, %v; want %v", name, value, resp, err, want)
		}
	}
	const group, topic = kmsg.ConfigResourceTypeGroupConfig, kmsg.ConfigResourceTypeTopic
	change(gracchus, topic, "dlq.jobs", "errors.deadletterqueue.group.enable", "true", nil)
	change(gracchus, group, "jobs", "errors.deadletterqueue.topic.name", "dlq.jobs", nil)
	change(kafka, group, "jobs", "share.delivery.count.limit", "3", kerr.InvalidRequest)
	change(kafka, topic, "dlq.jobs", "segment.ms", "600000", kerr.InvalidConfig) // check-migration warns of this
	produce(t, franz(t, kafka, kgo.RecordPartitioner(kgo.ManualPartitioner())), "dlq.jobs", 2, 0, 10)
	checkTopic(t, kafka, "dlq.jobs", 2, 10)
	if out := kafka.Output(); strings.Contains(out, "ERROR") {
		t.Errorf("Kafka has logged an error:\n%s", out)
	}

	gracchus.StopCleanly(t)
	gracchus = harness.StartGracchus(t, options)
	req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: group, ResourceName: "jobs", ConfigNames: []string{"errors.deadletterqueue.topic.name"}},
	}}
	resp, err := req.RequestWith(within(t, time.Minute), franz(t, gracchus).SeedBrokers()[0])
	if err != nil || len(resp.Resources[0].Configs) != 1 || *resp.Resources[0].Configs[0].Value != "dlq.jobs" {
		t.Errorf("after a restart the group has %+v, %v", resp, err)
	}
}
