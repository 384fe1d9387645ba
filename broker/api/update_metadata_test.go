package api

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/updatemetadata"
)

// A broker that has registered is up to date only when it has the whole state. Deletions and parts come before that.
func TestReceivedMetadata(t *testing.T) {
	var received Received
	w := newWorldWith(t, server.Config{}, func(d *Deps) { d.Received = &received })
	for i, test := range []struct {
		name                string
		step                updatemetadata.Step
		leader              int32
		brokers, partitions bool
	}{
		{"a deletion", updatemetadata.NoStep, cluster.LeaderDuringDelete, true, false},
		{"changes", updatemetadata.StepChanges, 2, false, false},
		{"a part", updatemetadata.StepPart, 2, false, false},
		{"the last part", updatemetadata.StepLast, 2, true, true},
		{"a state in one request", updatemetadata.NoStep, 2, true, true},
	} {
		var partitions updatemetadata.Partitions
		partitions.Add(&cluster.Partition{Leader: test.leader, Replicas: []int32{2}})
		var topics updatemetadata.Topics
		topics.Add("t", topicID("t"), partitions)
		epoch := int64(30 + i)
		encoded := updatemetadata.Encoded{
			Header: updatemetadata.Header{ControllerID: 2, ControllerEpoch: 3, BrokerEpoch: epoch},
			Topics: []updatemetadata.Topics{topics}, Brokers: updatemetadata.EncodeBrokers(nil), Step: test.step,
		}
		req := &kmsg.UpdateMetadataRequest{Version: updatemetadata.Version}
		if err := req.ReadFrom(bytes.Join(encoded.Body(), nil)); err != nil {
			t.Fatal(err)
		}
		resp := call[*kmsg.UpdateMetadataResponse](w, req.Version, req)
		hasBrokers, hasPartitions := received.Brokers.Load() == epoch, received.Partitions.Load() == epoch
		if resp.ErrorCode != 0 || hasBrokers != test.brokers || hasPartitions != test.partitions {
			t.Errorf("%s: error code %d, has the brokers: %v, has the partitions: %v; want %v and %v",
				test.name, resp.ErrorCode, hasBrokers, hasPartitions, test.brokers, test.partitions)
		}
	}
}
