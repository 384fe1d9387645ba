package admin

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/admintest"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

func TestLagOfGroup(t *testing.T) {
	ends := kadm.ListedOffsets{
		"orders":  {0: {Offset: 10}, 1: {Offset: 4}, 2: {Err: kerr.NotLeaderForPartition}},
		"deleted": {-1: {Err: kerr.UnknownTopicOrPartition}},
	}
	at := func(topic string, partition int32, committed int64) PartitionLag {
		return PartitionLag{Topic: topic, Partition: partition, Committed: committed}
	}
	for _, test := range []struct {
		name       string
		partitions []PartitionLag
		total      int64
		complete   bool
	}{
		{"no offsets", nil, -1, true},
		{"sum", []PartitionLag{at("orders", 0, 3), at("orders", 1, 0)}, 11, true},
		{"beyond the end", []PartitionLag{at("orders", 0, 12)}, 0, true},
		{"nothing committed", []PartitionLag{at("orders", 0, -1), at("orders", 2, -1)}, -1, true},
		{"no leader", []PartitionLag{at("orders", 0, 3), at("orders", 2, 0)}, 7, false},
		{"no response", []PartitionLag{at("orders", 3, 0)}, -1, false},
		{"deleted topic", []PartitionLag{at("deleted", 0, 3), at("orders", 1, 3)}, 1, true},
	} {
		g := GroupLag{Partitions: test.partitions, complete: true}
		logs := newLagLogs()
		logs.add(Logs{Ends: ends})
		g.setEnds(logs)
		if g.Total() != test.total || g.complete != test.complete {
			t.Errorf("%s: got %d, %t, want %d, %t", test.name, g.Total(), g.complete, test.total, test.complete)
		}
	}
}

// The group is 10 records behind in each of two partitions.
func TestLagsAtReportsErrorsOfPartitions(t *testing.T) {
	for want, amend := range map[*kerr.Error]func(kmsg.Response){
		kerr.UnstableOffsetCommit: failSecondOffset,
		kerr.LeaderNotAvailable: func(resp kmsg.Response) {
			if r, ok := resp.(*kmsg.MetadataResponse); ok && len(r.Topics) > 0 {
				r.Topics[0].Partitions[1].Leader = -1
			}
		},
	} {
		t.Run(want.Message, func(t *testing.T) {
			mock := &admintest.Cluster{Size: admintest.Size{Brokers: 3, Topics: 1, PartitionsPerTopic: 2, Groups: 1}, Amend: amend}
			client := startMock(t, mock)
			metadata := func(ctx context.Context) (*kmsg.MetadataResponse, error) {
				return kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
			}
			lags, err := LagsAt(t.Context(), client, []Group{{Name: "group-000000"}}, metadata)
			if lag := lags[0]; !errors.Is(err, want) || lag.Total() != 10 || lag.complete || len(lag.Partitions) != 2 {
				t.Errorf("got %+v and the error %v", lag, err)
			}
			if len(lags[0].Uncommitted) > 0 {
				t.Error(lags[0].UncommittedText())
			}
		})
	}
}

func failSecondOffset(resp kmsg.Response) {
	if r, ok := resp.(*kmsg.OffsetFetchResponse); ok {
		r.Groups[0].Topics[0].Partitions[1].ErrorCode = kerr.UnstableOffsetCommit.Code
	}
}

func TestOffsetWithAnErrorIsNotUncommitted(t *testing.T) {
	mock := &admintest.Cluster{Size: admintest.Size{Brokers: 3, Topics: 1, PartitionsPerTopic: 2, Groups: 1}, Amend: failSecondOffset}
	lags, err := Lags(t.Context(), startMock(t, mock), Group{Name: "group-000000"})
	if lag := lags[0]; err != nil || lag.Total() != 10 || !lag.IsPartial() || len(lag.Uncommitted) > 0 {
		t.Errorf("got %+v and the error %v", lag, err)
	}
}

func TestUnsentLetters(t *testing.T) {
	logs := Logs{
		Starts: kadm.ListedOffsets{"dlq": {0: {Offset: 3}}, "failed": {0: {Err: kerr.KafkaStorageError}}},
		Ends:   kadm.ListedOffsets{"dlq": {0: {Offset: 9}}, "failed": {0: {}}, "silent": {0: {}}},
	}
	for _, test := range []struct {
		name, topic string
		position    int64
		want        []Span
		err         error
	}{
		{"no position", "dlq", -1, []Span{{Next: 3, End: 9}}, nil},
		{"within the log", "dlq", 5, []Span{{Next: 5, End: 9, Positioned: true}}, nil},
		{"before the start", "dlq", 1, []Span{{Next: 3, End: 9, Positioned: true}}, nil},
		{"topic was created again", "dlq", 10, []Span{{Next: 3, End: 9}}, nil},
		{"failed start", "failed", 0, nil, kerr.KafkaStorageError},
		{"missing start", "silent", 0, nil, kerr.LeaderNotAvailable},
		{"missing topic", "none", 0, nil, kerr.UnknownTopicOrPartition},
	} {
		got, err := logs.Unsent(test.topic, kadm.OffsetResponses{test.topic: {0: {Offset: kadm.Offset{At: test.position}}}})
		if !slices.Equal(got, test.want) || !errors.Is(err, test.err) {
			t.Errorf("%s: got %v, %v, want %v, %v", test.name, got, err, test.want, test.err)
		}
	}
}

func TestRetentionOf(t *testing.T) {
	for _, test := range []struct {
		policy, ms, bytes string
		want              diagnose.RetentionRisk
	}{
		{"delete", "1000", "5", diagnose.RetentionRisk{Time: time.Second, Bytes: 5}},
		{"delete", "-1", "-1", diagnose.RetentionRisk{Time: -1, Bytes: -1}},
		{"delete", "9223372036854775807", "", diagnose.RetentionRisk{Time: -1, Bytes: -1}},
		{"compact", "1000", "5", diagnose.RetentionRisk{Time: -1, Bytes: -1, Compacted: true}},
		{"compact,delete", "0", "0", diagnose.RetentionRisk{Compacted: true}},
	} {
		got := retentionOf(map[string]string{"cleanup.policy": test.policy, "retention.ms": test.ms, "retention.bytes": test.bytes})
		if got != test.want {
			t.Errorf("%v: got %+v", test, got)
		}
	}
}

// A group is on two brokers while its coordinator changes, and brokers before Kafka 3.8 name no type.
func TestListedGroups(t *testing.T) {
	shard := func(code int16, groups ...kmsg.ListGroupsResponseGroup) kgo.ResponseShard {
		return kgo.ResponseShard{Resp: &kmsg.ListGroupsResponse{ErrorCode: code, Groups: groups}}
	}
	old := kmsg.ListGroupsResponseGroup{Group: "old"}
	queue := kmsg.ListGroupsResponseGroup{Group: "jobs", GroupType: "Share"}
	groups, err := listedGroups([]kgo.ResponseShard{shard(0, old, queue), shard(kerr.CoordinatorLoadInProgress.Code), shard(0, old)})
	want := []Group{{Name: "jobs", Type: ShareGroup}, {Name: "old", Type: ClassicGroup}}
	if !reflect.DeepEqual(groups, want) || !errors.Is(err, kerr.CoordinatorLoadInProgress) {
		t.Errorf("got %+v, %v", groups, err)
	}
}
