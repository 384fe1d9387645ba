package peer

import (
	"net"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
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

// lastWrite is a connection that keeps the buffer of the last write.
type lastWrite struct {
	net.Conn
	buffer []byte
}

func (w *lastWrite) Write(p []byte) (int, error) {
	w.buffer = p
	return len(p), nil
}

// A large request is encoded into one buffer of the expected size, which never has to grow.
func TestLargeRequestIsAllocatedOnce(t *testing.T) {
	ids := []int32{1, 2, 3}
	req := kmsg.NewPtrLeaderAndISRRequest()
	req.SetVersion(req.MaxVersion())
	req.TopicStates = []kmsg.LeaderAndISRRequestTopicState{{
		Topic: "t", PartitionStates: slices.Repeat([]kmsg.LeaderAndISRRequestTopicPartition{{Replicas: ids, ISR: ids}}, 1000),
	}}
	own, other := net.Pipe()
	defer own.Close()
	defer other.Close()
	w := &lastWrite{Conn: own}
	newConn(w, cluster.Endpoint{}, Config{}).write(&call{req: req}, "controller")
	if got, want := cap(w.buffer), expectedSize(req); got != want {
		t.Errorf("the buffer has room for %d bytes, want %d", got, want)
	}
}
