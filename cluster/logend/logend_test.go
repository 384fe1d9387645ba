package logend

import (
	"context"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

func TestAbove(t *testing.T) {
	for _, c := range []struct {
		name        string
		more, fewer End
	}{
		{"longer", End{3, 9}, End{3, 7}},
		{"a later epoch", End{4, 7}, End{3, 900}},
		{"an epoch that is not known", End{UnknownEpoch, 6}, End{3, 5}},
		{"an epoch that is not known, and fewer records", End{3, 5}, End{UnknownEpoch, 4}},
		{"an empty log", End{0, 1}, End{UnknownEpoch, 0}},
	} {
		if !c.more.Above(c.fewer) || c.fewer.Above(c.more) || c.more.Above(c.more) {
			t.Errorf("%s: want %v above %v, and not above itself", c.name, c.more, c.fewer)
		}
	}
}

// A description survives the response. One that is cut off counts as missing, and never as a log without a doubt.
func TestDetailsInResponse(t *testing.T) {
	want := Log{End: End{4, 17}, Committed: 30, Waits: true, Waited: 3 * time.Second, Epochs: []EpochStart{{1, 0}, {4, 9}}}
	sent := kmsg.OffsetForLeaderEpochResponseTopicPartition{LeaderEpoch: 4, EndOffset: 17}
	want.WriteDetails(&sent.UnknownTags)
	if got := readLog(&sent); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
	sent.UnknownTags.Each(func(tag uint32, field []byte) {
		for n := range len(field) {
			cut := kmsg.OffsetForLeaderEpochResponseTopicPartition{LeaderEpoch: 4, EndOffset: 17}
			cut.UnknownTags.Set(tag, field[:n])
			if got := readLog(&cut); !reflect.DeepEqual(got, Log{End: want.End, Doubt: replicastatus.Rebooted}) {
				t.Errorf("%d bytes: %+v, want only the end, in doubt", n, got)
			}
		}
	})
}

// answering is a peer.Sender with fixed responses.
type answering struct {
	t      *testing.T
	epochs map[int32]kmsg.OffsetForLeaderEpochResponseTopicPartition
	ends   map[int32]kmsg.ListOffsetsResponseTopicPartition
}

func (a answering) Send(_ context.Context, _ peer.Target, req kmsg.Request) (kmsg.Response, error) {
	switch req := req.(type) {
	case *kmsg.OffsetForLeaderEpochRequest:
		resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
		for _, t := range req.Topics {
			out := kmsg.OffsetForLeaderEpochResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				if req.ReplicaID != AnyReplica || p.LeaderEpoch != LastEpoch {
					a.t.Errorf("the request %+v has replica %d and leader epoch %d, want %d and %d", req, req.ReplicaID, p.LeaderEpoch, AnyReplica, LastEpoch)
				}
				answer := a.epochs[p.Partition]
				answer.Partition = p.Partition
				out.Partitions = append(out.Partitions, answer)
			}
			resp.Topics = append(resp.Topics, out)
		}
		return resp, nil
	case *kmsg.ListOffsetsRequest:
		resp := kmsg.NewPtrListOffsetsResponse()
		for _, t := range req.Topics {
			out := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				if answer, there := a.ends[p.Partition]; there {
					answer.Partition = p.Partition
					out.Partitions = append(out.Partitions, answer)
				}
			}
			resp.Topics = append(resp.Topics, out)
		}
		return resp, nil
	}
	a.t.Errorf("unexpected request %T", req)
	return nil, peer.ErrDisconnected
}

// For a follower, Kafka and older versions of Gracchus return only the offset.
func TestAskBrokersOfAllKinds(t *testing.T) {
	type epoch = kmsg.OffsetForLeaderEpochResponseTopicPartition
	type offset = kmsg.ListOffsetsResponseTopicPartition
	notLeader := kerr.NotLeaderForPartition.Code
	a := answering{t: t,
		epochs: map[int32]epoch{
			0: {LeaderEpoch: 4, EndOffset: 17},
			1: {LeaderEpoch: -1, EndOffset: 0}, // an empty log
			2: {ErrorCode: notLeader, LeaderEpoch: -1, EndOffset: -1},
			3: {LeaderEpoch: -1, EndOffset: -1}, // Kafka's leader does not know the epoch
			4: {ErrorCode: notLeader, LeaderEpoch: -1, EndOffset: -1},
			5: {ErrorCode: notLeader, LeaderEpoch: -1, EndOffset: -1},
		},
		ends: map[int32]offset{
			2: {Offset: 8, LeaderEpoch: 6},
			3: {Offset: 9, LeaderEpoch: 6},
			4: {Offset: -1, ErrorCode: kerr.KafkaStorageError.Code},
		},
	}
	var all []protocol.TopicPartition
	for p := range int32(6) {
		all = append(all, protocol.TopicPartition{Topic: "t", Partition: p})
	}
	got, err := Ask(t.Context(), a, peer.Target{Broker: 2}, all)
	if err != nil {
		t.Fatal(err)
	}
	for p, want := range []Response{
		{Log: onlyEnd(End{4, 17})},
		{Log: onlyEnd(End{UnknownEpoch, 0})},
		{Log: onlyEnd(End{UnknownEpoch, 8})},
		{Log: onlyEnd(End{UnknownEpoch, 9})},
		{Log: onlyEnd(End{UnknownEpoch, -1}), Err: kerr.KafkaStorageError},
		{Err: kerr.UnknownTopicOrPartition},
	} {
		if !reflect.DeepEqual(got[all[p]], want) {
			t.Errorf("partition %d: %+v, want %+v", p, got[all[p]], want)
		}
	}
}
