package produce

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

const (
	readTimeout = 10 * time.Second // for each request
	readBytes   = 1 << 20
	readPause   = 100 * time.Millisecond // after a response without records

	consumerReplicaID = -1
	// These are special timestamps of ListOffsets.
	latest   = -1
	earliest = -2
)

var errWrongResponse = errors.New("the response is not about the requested partition")

// Reader reads back what a broker has written to a partition, to find out what the partition has lost. It sends the requests of a
// consumer, so Kafka can be the leader. They fail unless Leader leads in LeaderEpoch, so all results describe the same log.
type Reader struct {
	Peers       peer.Sender
	Partition   protocol.TopicPartition
	TopicID     protocol.TopicID
	Leader      int32
	LeaderEpoch int32
}

func (r Reader) send(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	resp, err := r.Peers.Send(ctx, peer.Target{Broker: r.Leader, Purpose: peer.ForRelayReads}, req)
	if err != nil {
		return nil, fmt.Errorf("broker %d: %v", r.Leader, err) // not wrapped, as in Sender.produce
	}
	return resp, nil
}

// EpochEnd returns the offset at which a leader epoch ends. What was acknowledged in that epoch from there on is lost. The offset is −1
// if the log does not know the epoch.
func (r Reader) EpochEnd(ctx context.Context, epoch int32) (int64, error) {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = consumerReplicaID
	p := kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: r.Partition.Partition, CurrentLeaderEpoch: r.LeaderEpoch, LeaderEpoch: epoch}
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{
		{Topic: r.Partition.Topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{p}},
	}
	resp, err := r.send(ctx, req)
	if err != nil {
		return 0, err
	}
	topics := resp.(*kmsg.OffsetForLeaderEpochResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return 0, errWrongResponse
	}
	return topics[0].Partitions[0].EndOffset, kerr.ErrorForCode(topics[0].Partitions[0].ErrorCode)
}

// OffsetAt returns an offset below which no record has a timestamp of ms or later.
func (r Reader) OffsetAt(ctx context.Context, ms int64) (int64, error) {
	committed, err := r.listOffset(ctx, latest) // the search by time ignores the records from there on
	if err != nil {
		return 0, err
	}
	offset, err := r.listOffset(ctx, ms)
	if offset < 0 {
		offset = committed
	}
	return offset, err
}

func (r Reader) listOffset(ctx context.Context, timestamp int64) (int64, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = consumerReplicaID
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition = r.Partition.Partition
	p.CurrentLeaderEpoch = r.LeaderEpoch
	p.Timestamp = timestamp
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: r.Partition.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	resp, err := r.send(ctx, req)
	if err != nil {
		return 0, err
	}
	topics := resp.(*kmsg.ListOffsetsResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return 0, errWrongResponse
	}
	return topics[0].Partitions[0].Offset, kerr.ErrorForCode(topics[0].Partitions[0].ErrorCode)
}

// ReadFrom calls use for each batch from an offset to the present end of the log. It fails if some of them are not committed yet.
func (r Reader) ReadFrom(ctx context.Context, from int64, use func(record.Batch)) error {
	start, err := r.listOffset(ctx, earliest)
	if err != nil {
		return err
	}
	end, err := r.EpochEnd(ctx, r.LeaderEpoch)
	if err != nil {
		return err
	}
	for next := max(from, start); next < end; {
		p, err := r.awaitRecords(ctx, next)
		if err != nil {
			return err
		}
		if len(p.RecordBatches) == 0 && p.HighWatermark >= end { // compaction has removed the rest
			return nil
		}
		before := next
		for b, rest, err := record.NextEntry(p.RecordBatches); err == nil; b, rest, err = record.NextEntry(rest) {
			use(b)
			next = record.EntryEnd(b)
		}
		if next <= before {
			return fmt.Errorf("the records from offset %d on are not committed yet", before)
		}
	}
	return nil
}

// awaitRecords fetches until a response has records, or there are none to expect. A leader sends none while it throttles this
// broker, and while it downloads them from tiered storage.
func (r Reader) awaitRecords(ctx context.Context, offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	deadline := time.Now().Add(readTimeout)
	for {
		resp, err := r.fetch(ctx, offset)
		if err != nil {
			return nil, err
		}
		if isThrottled := resp.ThrottleMillis > 0 && len(resp.Topics) == 0; !isThrottled {
			if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
				return nil, errWrongResponse
			}
			p := &resp.Topics[0].Partitions[0]
			if p.ErrorCode != 0 || len(p.RecordBatches) > 0 || p.HighWatermark <= offset || time.Now().After(deadline) {
				return p, kerr.ErrorForCode(p.ErrorCode)
			}
		}
		if err := async.Sleep(ctx, max(time.Duration(resp.ThrottleMillis)*time.Millisecond, readPause)); err != nil {
			return nil, err
		}
	}
}

func (r Reader) fetch(ctx context.Context, offset int64) (*kmsg.FetchResponse, error) {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID = consumerReplicaID
	req.ReplicaState.ID = consumerReplicaID
	req.MaxBytes = readBytes
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = r.Partition.Partition
	p.CurrentLeaderEpoch = r.LeaderEpoch
	p.FetchOffset = offset
	p.PartitionMaxBytes = readBytes
	req.Topics = []kmsg.FetchRequestTopic{{Topic: r.Partition.Topic, TopicID: r.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	response, err := r.send(ctx, req)
	if err != nil {
		return nil, err
	}
	resp := response.(*kmsg.FetchResponse)
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}
