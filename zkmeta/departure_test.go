package zkmeta

import (
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
)

// While a broker is away, a new controller reads many states with departures.
func TestDeparturesTakeTheFastPath(t *testing.T) {
	want := PartitionState{Leader: 1, ISR: []int32{1}, Departures: []Departure{{2, 5, 1 << 40}, {3, 6, -7}}}
	data, err := want.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if got, ok := plainPartitionState(data); !ok || !got.Equal(want) {
		t.Errorf("%s gives %+v, %v", data, got, ok)
	}
}

func TestMalformedDeparturesCountAsNone(t *testing.T) {
	for _, list := range []string{`[2,5]`, `[4294967298,5,9]`, `[2,"5",9]`, `[[2,5,9]]`, `7`, `"]"`, `null`, `[]`} {
		data := `{"leader":1,"leader_epoch":5,"controller_epoch":1,"gracchus_departures":` + list + `,"isr":[1]}`
		got, err := DecodePartitionState(protocol.TopicPartition{Topic: "t"}, []byte(data))
		if err != nil || !got.Equal(PartitionState{Leader: 1, LeaderEpoch: 5, ControllerEpoch: 1, ISR: []int32{1}}) {
			t.Errorf("%s gives %+v, %v", list, got, err)
		}
	}
}

func TestStateAfterUncleanElections(t *testing.T) {
	want := PartitionState{Leader: 1, ISR: []int32{1}, Recovering: true, AfterUnclean: true, EarlierUnclean: 2, Recovery: &Recovery{Limit: 9}}
	data, err := want.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := DecodePartitionState(protocol.TopicPartition{Topic: "t"}, data); err != nil || !got.Equal(want) {
		t.Errorf("%s gives %+v, %v", data, got, err)
	}
}
