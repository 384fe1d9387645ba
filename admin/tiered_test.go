package admin

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// kafkaLeader has no reports, and responds to ListOffsets in one version.
type kafkaLeader struct{ version int16 }

func (k kafkaLeader) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	list, ok := req.(*kmsg.ListOffsetsRequest)
	if !ok {
		return &kmsg.DescribeConfigsResponse{Resources: []kmsg.DescribeConfigsResponseResource{{ResourceName: "events"}}}, nil
	}
	offset := map[int64]int64{EarliestLocal: 40, LatestTiered: 59}[list.Topics[0].Partitions[0].Timestamp]
	return &kmsg.ListOffsetsResponse{Version: k.version, Topics: []kmsg.ListOffsetsResponseTopic{
		{Topic: "events", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: offset}}},
	}}, nil
}

func TestTieredPartitionWithoutReport(t *testing.T) {
	for version, want := range map[int16]string{9: "offsets-only 40 59 -1", 8: "offsets-only 40 -1 -1", 7: "unknown -1 -1 -1"} {
		p := diagnose.NewTieredPartition(0, 1, nil)
		readTiers(t.Context(), kafkaLeader{version}, map[string][]*diagnose.TieredPartition{"events": {&p}})
		if got := fmt.Sprintf("%s %d %d %d", p.State, p.LocalStart, p.Uploaded, p.RemoteBytes); got != want {
			t.Errorf("version %d: got %s, want %s", version, got, want)
		}
		if unknownFacts := UnknownTiers([]diagnose.TieredTopic{{Name: "events", Partitions: []diagnose.TieredPartition{p}}}); len(unknownFacts) != 1 {
			t.Errorf("version %d: unknown facts %v, want one", version, unknownFacts)
		}
	}
}
