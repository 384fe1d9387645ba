package logend

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

func TestRoleTags(t *testing.T) {
	state := zkmeta.PartitionState{
		Departures: []zkmeta.Departure{{Broker: 2, LeaderEpoch: 5}, {Broker: 3, LeaderEpoch: 7}},
		Recovery:   &zkmeta.Recovery{Limit: 1 << 40, Committed: 90, AfterRestore: true},
		Recovering: true, EarlierUnclean: 2,
	}
	tags := RoleTags(state)
	got := ReadRoleTags(&tags)
	got.Recovering = true // it is no tagged field
	if !got.Equal(state) {
		t.Errorf("got %+v, want %+v", got, state)
	}
	tags.Each(func(tag uint32, field []byte) {
		for size := range len(field) {
			var cut kmsg.Tags
			cut.Set(tag, field[:size])
			if got := ReadRoleTags(&cut); !got.Equal(zkmeta.PartitionState{}) {
				t.Errorf("%d bytes of tag %d give %+v", size, tag, got)
			}
		}
	})
}
