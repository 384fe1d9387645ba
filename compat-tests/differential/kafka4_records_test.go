package differential

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestKafka4LoadsOurRecords lets the coordinators of Kafka 4.3.1 load what we have written to __consumer_offsets
// and __share_group_state. They refuse records in a wrong order, such as a group's tombstone before its members'.
func TestKafka4LoadsOurRecords(t *testing.T) {
	b := harness.StartGracchus(t, harness.Options{Properties: groupProperties})
	c := (&target{name: "Gracchus", addr: b.Addr}).converse(t, -1, 0, "")
	defer c.close()
	topic := c.newTopic("t", 2)
	writeConsumerGroups(c, topic)
	queue := writeShareGroups(c)
	id := c.id(topic)
	b.StopCleanly(t)

	segment := func(topic string) string {
		return filepath.Join(b.Options.Dirs[0], topic+"-0", "00000000000000000000.log")
	}
	out := harness.Run(t, 3*time.Minute, harness.Kafka4(t, "tool", filepath.Join("testdata", "ReadRecords.java"), segment(offsetsTopic), segment("__share_group_state")))
	out = strings.NewReplacer(c.prefix, "", base64.RawURLEncoding.EncodeToString(id[:]), "T", base64.RawURLEncoding.EncodeToString(queue[:]), "Q").Replace(out)
	out = regexp.MustCompile(`("(?:\w*[tT]imestamp|metadataHash|version)"):-?\d+`).ReplaceAllString(out, `$1:"any"`)

	kinds := map[string]bool{}
	for line := range strings.Lines(out) {
		var r struct {
			Log   string
			Type  int
			Value json.RawMessage
		}
		if json.Unmarshal([]byte(line), &r) == nil {
			kinds[fmt.Sprint(r.Log, r.Type, r.Value != nil)] = true
		}
	}
	for _, kind := range []int{3, 5, 6, 7, 8, 10, 11, 12, 13, 14, 15, 16} {
		if !kinds[fmt.Sprint("groups", kind, true)] || !kinds[fmt.Sprint("groups", kind, false)] {
			t.Errorf("the log lacks a value or a tombstone of type %d", kind)
		}
	}
	for _, want := range readByKafka4 {
		if !strings.Contains(out, want+"\n") {
			t.Errorf("Kafka has not read %s", want)
		}
	}
	if strings.Contains(out, `{"group":"deleted`) {
		t.Error("Kafka has loaded a deleted group")
	}
	if t.Failed() {
		t.Log(out)
	}
}

// writeConsumerGroups leaves groups in each state, converts some in both directions, and deletes one.
func writeConsumerGroups(c *conversation, topic string) {
	a := c.consumer(c.group("revoking"), "a")
	a.quietly(a.joining([]string{topic}, asInstance("i"), func(r *heartbeat68) { r.RackID = ptr("r") }))
	c.member(a.group, "b", topic)
	a.quietly(a.beat(asInstance("i")))

	for _, name := range []string{"pattern", "deleted"} {
		m := c.consumer(c.group(name), "a")
		m.quietly(m.joining(nil, matching(topic+"|x")))
		m.until(2)
		if name == "deleted" {
			c.quietly(m.at(-1))
			c.quietly(&kmsg.DeleteGroupsRequest{Groups: []string{m.group}})
		}
	}

	s := c.consumer(c.group("static"), "a")
	s.quietly(s.joining([]string{topic}, asInstance("i")))
	c.quietly(s.at(-2, asInstance("i")))
	c.quietly(c.consumer(s.group, "b").joining([]string{topic}, asInstance("i")))

	for _, name := range []string{"upgraded", "downgraded"} {
		old := &classicMember{c: c, group: c.group(name), topic: topic}
		old.lead(nil, 0, 1)
		if m := c.member(old.group, "a", topic); name == "downgraded" {
			c.quietly(m.at(-1))
		}
	}

	g := c.group("reused")
	c.quietly(c.member(g, "a", topic).at(-1))
	c.quietly(leaving(g, 5, c.stable(g).MemberID))
	c.member(g, "a", topic)
}

// writeShareGroups leaves a queue with records in each stored state, and deletes another. It returns the id of their topic.
func writeShareGroups(c *conversation) [16]byte {
	g, topic := c.group("queue"), c.newTopic("q", 1)
	c.fill(topic, 0, 3)
	for _, group := range []string{g, c.group("deleted queue")} {
		c.setForGroup(group, "share.auto.offset.reset", "earliest")
		w := c.worker(group, "w", topic)
		w.open()
		c.quietly(w.acknowledging(ack(0, 4, accept, release, accept, accept, reject)))
		if group != g {
			w.leave()
			c.quietly(&kmsg.DeleteGroupsRequest{Groups: []string{group}})
		}
	}
	long := stateOf(c, c.topic("long"), c.id(topic), 0)
	c.quietly(long.initialize(1, 0))
	for range 501 { // until the coordinator writes a snapshot
		c.quietly(long.write(1, 0, -1, 2, stored(2, 3, acknowledged, 1)))
	}
	return c.id(topic)
}

// readByKafka4 are some of the lines that ReadRecords.java must print.
var readByKafka4 = []string{
	`"type":5,"key":{"groupId":"revoking","memberId":"a"},"value":{"instanceId":"i","rackId":"r","clientId":"differential","clientHost":"/127.0.0.1",` +
		`"subscribedTopicNames":["t"],"subscribedTopicRegex":"","rebalanceTimeoutMs":60000,"serverAssignor":"range"}}`,
	`"type":3,"key":{"groupId":"revoking"},"value":{"epoch":3,"metadataHash":"any"}}`,
	`"type":6,"key":{"groupId":"revoking"},"value":{"assignmentEpoch":3,"assignmentTimestamp":"any"}}`,
	`"type":7,"key":{"groupId":"revoking","memberId":"b"},"value":{"topicPartitions":[{"topicId":"T","partitions":[1]}]}}`,
	`"type":8,"key":{"groupId":"revoking","memberId":"a"},"value":{"memberEpoch":2,"previousMemberEpoch":2,"state":1,` +
		`"assignedPartitions":[{"topicId":"T","partitions":[0],"assignmentEpochs":[2]}],` +
		`"partitionsPendingRevocation":[{"topicId":"T","partitions":[1],"assignmentEpochs":[2]}]}}`,
	`"type":16,"key":{"groupId":"pattern","regularExpression":"t|x"},"value":{"topics":["t"],"version":"any","timestamp":"any"}}`,

	`"type":10,"key":{"groupId":"queue","memberId":"w"},"value":{"rackId":null,"clientId":"differential","clientHost":"/127.0.0.1","subscribedTopicNames":["q"]}}`,
	`"type":11,"key":{"groupId":"queue"},"value":{"epoch":3,"metadataHash":"any"}}`,
	`"type":12,"key":{"groupId":"queue"},"value":{"assignmentEpoch":3,"assignmentTimestamp":"any"}}`,
	`"type":13,"key":{"groupId":"queue","memberId":"w"},"value":{"topicPartitions":[{"topicId":"Q","partitions":[0]}]}}`,
	`"type":14,"key":{"groupId":"queue","memberId":"w"},"value":{"memberEpoch":3,"previousMemberEpoch":0,"state":0,"assignedPartitions":[{"topicId":"Q","partitions":[0]}]}}`,
	`"type":15,"key":{"groupId":"queue"},"value":{"initializingTopics":[],"initializedTopics":[{"topicId":"Q","topicName":"q","partitions":[0]}],"deletingTopics":[]}}`,

	`{"log":"shares","type":0,"key":{"groupId":"queue","topicId":"Q","partition":0},"value":{"snapshotEpoch":0,"stateEpoch":2,"leaderEpoch":-1,"startOffset":-1,` +
		`"createTimestamp":"any","writeTimestamp":"any","stateBatches":[]}}`,
	`{"log":"shares","type":1,"key":{"groupId":"queue","topicId":"Q","partition":0},"value":{"snapshotEpoch":0,"leaderEpoch":0,"startOffset":1,"stateBatches":[` +
		`{"firstOffset":1,"lastOffset":1,"deliveryState":0,"deliveryCount":1},{"firstOffset":2,"lastOffset":3,"deliveryState":2,"deliveryCount":1},` +
		`{"firstOffset":4,"lastOffset":4,"deliveryState":4,"deliveryCount":1}]}}`,
	`{"log":"shares","type":0,"key":{"groupId":"deleted queue","topicId":"Q","partition":0}}`,
	`{"log":"shares","type":0,"key":{"groupId":"long","topicId":"Q","partition":0},"value":{"snapshotEpoch":1,"stateEpoch":1,"leaderEpoch":0,"startOffset":0,` +
		`"deliveryCompleteCount":2,"createTimestamp":"any","writeTimestamp":"any","stateBatches":[{"firstOffset":2,"lastOffset":3,"deliveryState":2,"deliveryCount":1}]}}`,

	`{"group":"revoking","state":"consumer Reconciling"}`,
	`{"group":"pattern","state":"consumer Stable"}`,
	`{"group":"static","state":"consumer Stable"}`,
	`{"group":"upgraded","state":"consumer Reconciling"}`,
	`{"group":"downgraded","state":"classic Stable"}`,
	`{"group":"reused","state":"consumer Stable"}`,
	`{"group":"queue","state":"share Stable"}`,
}
