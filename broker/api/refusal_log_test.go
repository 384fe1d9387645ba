package api

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// A topic was created again after a loss of the data in ZooKeeper. Its partitions get no leader.
// The log says why, once for each partition and not for too many.
func TestOtherTopicInDirectory(t *testing.T) {
	w := newWorld(t)
	const partitions = maxRefusalLines + 5
	w.lead("t", partitions, 0)
	again := kmsg.NewPtrLeaderAndISRRequest()
	again.ControllerID, again.ControllerEpoch, again.BrokerEpoch = self, 3, 30
	topic := kmsg.LeaderAndISRRequestTopicState{Topic: "t", TopicID: topicID("other")}
	for i := range int32(partitions) {
		topic.PartitionStates = append(topic.PartitionStates, kmsg.LeaderAndISRRequestTopicPartition{Partition: i, Leader: self, LeaderEpoch: 1, ISR: []int32{self}, Replicas: []int32{self}})
	}
	again.TopicStates = append(again.TopicStates, topic)
	for range 3 {
		for _, p := range call[*kmsg.LeaderAndISRResponse](w, 7, again).Topics[0].Partitions {
			if p.ErrorCode != kerr.InconsistentTopicID.Code {
				t.Fatalf("error code %d, want InconsistentTopicID", p.ErrorCode)
			}
		}
	}
	var said []string
	for line := range strings.Lines(w.logs.String()) {
		if strings.Contains(line, "the controller has requested") {
			said = append(said, line)
		}
	}
	if len(said) != maxRefusalLines+1 || !strings.Contains(said[maxRefusalLines], "number=5") {
		t.Fatalf("%d lines: %q; want %d, the last one with number=5", len(said), said, maxRefusalLines+1)
	}
	for _, word := range []string{"partition=t-0", topicID("t").String(), topicID("other").String(), "/data/t-0", "partition.metadata",
		"deleted without this broker"} {
		if !strings.Contains(said[0], word) {
			t.Errorf("the log line is %q, want it to contain %q", said[0], word)
		}
	}
}

// A partition is logged again if it fails again after a success.
func TestRefusedAgain(t *testing.T) {
	var logs logBuffer
	r := refusalLog{log: slog.New(slog.NewTextHandler(&logs, nil))}
	tp := func(int) protocol.TopicPartition { return protocol.TopicPartition{Topic: "t"} }
	for _, err := range []error{kerr.KafkaStorageError, kerr.KafkaStorageError, kerr.StaleControllerEpoch, kerr.InconsistentTopicID, nil, kerr.InconsistentTopicID} {
		r.logErrors("LeaderAndIsr", tp, []error{err})
	}
	if n := strings.Count(logs.String(), "the controller has requested"); n != 3 {
		t.Errorf("%d lines, want 3: %s", n, logs.String())
	}
}
