package logend

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

func TestObjection(t *testing.T) {
	tp := protocol.TopicPartition{Topic: "t", Partition: 3}
	log := Log{End: End{Epoch: 4, Offset: 500}, Committed: 490, Epochs: []EpochStart{{Epoch: 1, Offset: 0}, {Epoch: 4, Offset: 70}}}
	req := epochRequest([]protocol.TopicPartition{tp})
	if got := ObjectionsIn(req); got != nil {
		t.Errorf("an ordinary request has the objections %+v", got)
	}
	asked := &req.Topics[0].Partitions[0]
	asked.CurrentLeaderEpoch = 6
	log.WriteObjection(&asked.UnknownTags)
	want := Objections{tp: {LeaderEpoch: 6, Log: log}}
	if got := ObjectionsIn(req); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if limits := LimitsIn(req); limits != nil {
		t.Errorf("an objection raises the limits %v", limits)
	}
	var whole []byte
	asked.UnknownTags.Each(func(_ uint32, field []byte) { whole = field })
	for size := range len(whole) {
		asked.UnknownTags.Set(objectionTag, whole[:size])
		if got := ObjectionsIn(req); got != nil {
			t.Errorf("%d bytes give %+v", size, got)
		}
	}
}

func TestFutureEpochIsSent(t *testing.T) {
	for _, want := range []bool{false, true} {
		var p kmsg.OffsetForLeaderEpochResponseTopicPartition
		Log{HasFutureEpoch: want}.WriteDetails(&p.UnknownTags)
		if got := readLog(&p).HasFutureEpoch; got != want {
			t.Errorf("sent %v, read %v", want, got)
		}
	}
}
