package admin

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/explain"
)

// offsets returns an offset for each of t.Partitions. timestamp is Earliest, Latest, or a time to search for. It asks only about
// these partitions, so it works even while other partitions of the topic are offline.
func (t *Trim) offsets(ctx context.Context, cl *kgo.Client, timestamp int64) (map[int32]int64, error) {
	offsets, err := ListOffsets(ctx, cl, map[string][]int32{t.Topic: t.Partitions}, timestamp, ReadUncommitted)
	if errors.Is(err, kerr.OffsetNotAvailable) {
		err = t.fillUnavailableOffsets(ctx, cl, timestamp, offsets)
	}
	if failed, ok := errors.AsType[*PartitionError](err); ok {
		if timestamp >= 0 { // a search by time, which tiered storage can make fail
			failed.Err = explain.TimeSearch(failed.Err, t.Topic)
		}
		return nil, explain.For(failed.Err, "", "partition %d of topic %s", failed.Partition, t.Topic)
	}
	if err == nil && len(offsets[t.Topic]) < len(t.Partitions) {
		err = errors.New("the brokers did not report the offsets of all partitions")
	}
	return offsets[t.Topic], explain.For(err, "", "topic %s", t.Topic)
}

// fillUnavailableOffsets completes offsets after OffsetNotAvailable, by asking for each missing partition separately. A new leader
// returns that error until its high watermark has reached the start of its epoch. If the followers' disks are full, the high
// watermark is stuck, and a trim must still work. So the leader's current high watermark counts as the partition's end.
func (t *Trim) fillUnavailableOffsets(ctx context.Context, cl *kgo.Client, timestamp int64, offsets Offsets) error {
	for _, n := range t.Partitions {
		if _, known := offsets[t.Topic][n]; known {
			continue
		}
		one, err := ListOffsets(ctx, cl, map[string][]int32{t.Topic: {n}}, timestamp, ReadUncommitted)
		offset, found := one[t.Topic][n]
		if errors.Is(err, kerr.OffsetNotAvailable) {
			if timestamp == Latest {
				offset, found = highWatermark(ctx, cl.Broker(int(t.leaders[n].Leader)), t.Topic, n)
			} else { // a search by time: the leader has searched up to its high watermark, and all those records are older
				offset = -1
				found = true
			}
		}
		if !found {
			return err // that of ListOffsets; if it is nil, the caller notices the missing offset
		}
		offsets.set(t.Topic, n, offset)
	}
	return nil
}

// listOffsetsV0 forces version 0 of ListOffsets, which returns the high watermark in place of OffsetNotAvailable. Kafka 4 no
// longer supports that version.
type listOffsetsV0 struct{ *kmsg.ListOffsetsRequest }

func (listOffsetsV0) MaxVersion() int16 { return 0 }

func highWatermark(ctx context.Context, leader kmsg.Requestor, topic string, partition int32) (offset int64, found bool) {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition = partition
	p.Timestamp = Latest
	p.MaxNumOffsets = 1
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	resp, err := leader.Request(ctx, listOffsetsV0{req})
	if err != nil {
		return 0, false
	}
	for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 && len(p.OldStyleOffsets) > 0 {
				return p.OldStyleOffsets[0], true
			}
		}
	}
	return 0, false
}
