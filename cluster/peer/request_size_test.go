package peer

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

func TestExpectedSize(t *testing.T) {
	ids := []int32{1, 2, 3}
	roles, states := kmsg.NewPtrLeaderAndISRRequest(), kmsg.NewPtrUpdateMetadataRequest()
	roles.TopicStates = []kmsg.LeaderAndISRRequestTopicState{{
		Topic: "t", PartitionStates: slices.Repeat([]kmsg.LeaderAndISRRequestTopicPartition{{Replicas: ids, ISR: ids}}, 1000),
	}}
	states.TopicStates = []kmsg.UpdateMetadataRequestTopicState{{
		Topic: "t", PartitionStates: slices.Repeat([]kmsg.UpdateMetadataRequestTopicPartition{{Replicas: ids, ISR: ids[:2], OfflineReplicas: ids[2:]}}, 1000),
	}}
	for _, req := range []kmsg.Request{roles, states} {
		req.SetVersion(req.MaxVersion())
		size := len(protocol.EncodeRequest(nil, 1, "controller", req))
		if expected := expectedSize(req); expected < size || expected > size*5/4 {
			t.Errorf("%T has %d bytes, but %d are expected", req, size, expected)
		}
	}
}
