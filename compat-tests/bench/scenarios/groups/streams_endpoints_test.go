package groups

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestCountedResponse(t *testing.T) {
	want := kmsg.StreamsGroupHeartbeatResponse{
		MemberID: "m", MemberEpoch: 7, EndpointInformationEpoch: 9,
		Status:      []kmsg.StreamsGroupHeartbeatResponseStatus{{StatusCode: 5, StatusDetail: "delayed"}},
		ActiveTasks: taskIDs(units{"0": {1, 2}}), StandbyTasks: taskIDs(units{"1": {3}}),
	}
	want.Default()
	endpoint := kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint{
		UserEndpoint:      kmsg.Endpoint{Host: "h", Port: 1},
		ActivePartitions:  []kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition{{Topic: "a", Partitions: []int32{1, 2}}},
		StandbyPartitions: []kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition{{Topic: "b", Partitions: []int32{3}}},
	}
	sent := want
	sent.PartitionsByUserEndpoint = append(sent.PartitionsByUserEndpoint, endpoint, endpoint)
	body := sent.AppendTo(nil)
	var got countedResponse
	if err := got.ReadFrom(body); err != nil {
		t.Fatal(err)
	}
	if got.listed != 4 || !reflect.DeepEqual(got.StreamsGroupHeartbeatResponse, want) {
		t.Errorf("got %+v, want 4 partitions and %+v", got, want)
	}
	if err := new(countedResponse).ReadFrom(body[:len(body)-3]); err == nil {
		t.Error("a table that is cut short has no error")
	}
}
