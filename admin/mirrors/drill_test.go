package mirrors

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// The end of a drill says why a coordinator has not restored its groups. Broker 4 coordinates none, so it may be away.
func TestNotRestoredNamesTheCause(t *testing.T) {
	rounds := []admin.Reported[mirrorstatus.Round]{
		{Broker: 1, Report: mirrorstatus.Round{Restored: []int32{0}}},
		{Broker: 2, Err: errors.New("it does not respond")},
		{Broker: 3, Report: mirrorstatus.Round{Error: "it does not know the mirror"}},
		{Broker: 4, Err: errors.New("it is away")},
	}
	var topic kmsg.MetadataResponseTopic
	for partition, leader := range []int32{1, 2, 3, -1} {
		topic.Partitions = append(topic.Partitions, kmsg.MetadataResponseTopicPartition{Partition: int32(partition), Leader: leader})
	}
	want := []string{
		"__consumer_offsets-1: its coordinator, broker 2, has not restored the offsets of its groups: it does not respond",
		"__consumer_offsets-2: its coordinator, broker 3, has not restored the offsets of its groups: it does not know the mirror",
		"__consumer_offsets-3: its coordinator has not restored the offsets of its groups yet",
	}
	got := notRestored(rounds, &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{topic}}).Lines()
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
