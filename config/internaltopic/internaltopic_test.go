package internaltopic

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
)

func TestChoices(t *testing.T) {
	for _, c := range []struct {
		topic      string
		brokers    int
		properties string
		want       string // replicas/min.insync.replicas
	}{
		{protocol.TransactionStateTopic, 1, "", "1/1"},
		{protocol.TransactionStateTopic, 2, "transaction.state.log.min.isr=2", "2/1"},
		{protocol.TransactionStateTopic, 5, "offsets.topic.replication.factor=1 min.insync.replicas=1", "3/2"},
		{protocol.TransactionStateTopic, 3, "transaction.state.log.min.isr=1 transaction.state.log.min.isr=2", "3/1"},
		{protocol.ConsumerOffsetsTopic, 3, "min.insync.replicas=1", "3/1"},
		{protocol.ShareGroupStateTopic, 3, "offsets.topic.replication.factor=2", "2/1"},
		{protocol.ShareGroupStateTopic, 3, "offsets.topic.replication.factor=2 share.coordinator.state.topic.replication.factor=3", "3/2"},
		{protocol.RemoteMetadataTopic, 3, "", "3/2"},
		{protocol.RemoteMetadataTopic, 3, "rlmm.config.remote.log.metadata.topic.replication.factor=", "1/1"}, // a hidden value
	} {
		choices := Choices{}
		for property := range strings.FieldsSeq(c.properties) {
			name, value, _ := strings.Cut(property, "=")
			choices.Add(name, value)
		}
		replicas, _ := choices.Replicas(c.topic, c.brokers)
		minInSync, _ := choices.MinInSync(c.topic, replicas)
		if got := fmt.Sprint(replicas, "/", minInSync); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
