package produce

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

const logEnd = 2

// scriptedLeader has a log that ends at logEnd. It responds to the fetches in order, and repeats its last response.
type scriptedLeader struct{ fetches []*kmsg.FetchResponse }

func (l *scriptedLeader) Send(_ context.Context, _ peer.Target, req kmsg.Request) (kmsg.Response, error) {
	switch req.(type) {
	case *kmsg.ListOffsetsRequest:
		partitions := []kmsg.ListOffsetsResponseTopicPartition{{Offset: 0}}
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: partitions}}}, nil
	case *kmsg.OffsetForLeaderEpochRequest:
		partitions := []kmsg.OffsetForLeaderEpochResponseTopicPartition{{EndOffset: logEnd}}
		return &kmsg.OffsetForLeaderEpochResponse{Topics: []kmsg.OffsetForLeaderEpochResponseTopic{{Partitions: partitions}}}, nil
	}
	resp := l.fetches[0]
	if len(l.fetches) > 1 {
		l.fetches = l.fetches[1:]
	}
	return resp, nil
}

// fetched returns a response with a batch for each offset.
func fetched(highWatermark int64, offsets ...int64) *kmsg.FetchResponse {
	p := kmsg.FetchResponseTopicPartition{HighWatermark: highWatermark}
	for _, offset := range offsets {
		b := record.Gap(1)
		b.SetBaseOffset(offset)
		p.RecordBatches = append(p.RecordBatches, b...)
	}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{p}}}}
}

func TestReadFromAfterAnEmptyResponse(t *testing.T) {
	for name, test := range map[string]struct {
		later []*kmsg.FetchResponse
		want  []int64
		fails bool
	}{
		"quota":         {later: []*kmsg.FetchResponse{{ThrottleMillis: 30_000}, fetched(logEnd, 1)}, want: []int64{0, 1}},
		"slow download": {later: []*kmsg.FetchResponse{fetched(logEnd), fetched(logEnd), fetched(logEnd, 1)}, want: []int64{0, 1}},
		"compacted":     {later: []*kmsg.FetchResponse{fetched(logEnd)}, want: []int64{0}},
		"not committed": {later: []*kmsg.FetchResponse{fetched(1)}, want: []int64{0}, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				leader := &scriptedLeader{fetches: append([]*kmsg.FetchResponse{fetched(1, 0)}, test.later...)}
				var got []int64
				err := Reader{Peers: leader}.ReadFrom(t.Context(), 0, func(b record.Batch) { got = append(got, b.BaseOffset()) })
				if !slices.Equal(got, test.want) || (err != nil) != test.fails {
					t.Errorf("it has read the offsets %v, with the error %v", got, err)
				}
			})
		})
	}
}
