package logend

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

func TestRoleTags(t *testing.T) {
	state := zkmeta.PartitionState{
		Departures: []zkmeta.Departure{{Broker: 2, LeaderEpoch: 5}, {Broker: 3, LeaderEpoch: 7}},
		Recovery:   &zkmeta.Recovery{Limit: 1 << 40, Committed: 90, AfterRestore: true},
	}
	tags := RoleTags(state)
	departures, recovery := ReadRoleTags(&tags)
	if !reflect.DeepEqual(departures, state.Departures) || !reflect.DeepEqual(recovery, state.Recovery) {
		t.Errorf("got %+v and %+v, want %+v", departures, recovery, state)
	}
	tags.Each(func(tag uint32, field []byte) {
		for size := range len(field) {
			var cut kmsg.Tags
			cut.Set(tag, field[:size])
			if departures, recovery := ReadRoleTags(&cut); departures != nil || recovery != nil {
				t.Errorf("%d bytes of tag %d give %+v and %+v", size, tag, departures, recovery)
			}
		}
	})
}
