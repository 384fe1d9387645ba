package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
)

// leaderQueries lets a follower ask its leader about the leader's log. It does not use the fetcher's connection. Each request
// names the leader epoch that the follower knows, so it fails if the leadership has changed.
type leaderQueries struct {
	peers  peer.Sender
	broker int32
	tp     protocol.TopicPartition
	role   *role // the follower's view of the partition, with the leader and its epoch
}

func (q leaderQueries) send(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return q.peers.Send(ctx, peer.Target{Broker: q.role.leader, Purpose: peer.ForRemoteOffsets}, req)
}

// offset returns the offset for a special timestamp of ListOffsets, such as EarliestLocal, and the offset's leader epoch.
func (q leaderQueries) offset(ctx context.Context, timestamp int64) (offset int64, epoch int32, err error) {
	resp, err := q.send(ctx, listOffsetRequest(q.broker, q.tp, q.role.leaderEpoch, timestamp))
	if err == nil {
		offset, epoch, err = listedOffset(resp.(*kmsg.ListOffsetsResponse))
	}
	if err != nil {
		return -1, NoEpoch, fmt.Errorf("ask the leader for its offsets: %w", err)
	}
	return offset, epoch, nil
}

// epochEnd returns the leader's latest epoch that is not above the given one, and the offset at which that epoch ends.
// The type Divergence serves only as such a pair here.
func (q leaderQueries) epochEnd(ctx context.Context, epoch int32) (Divergence, error) {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = q.broker
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: q.tp.Topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
		{Partition: q.tp.Partition, CurrentLeaderEpoch: q.role.leaderEpoch, LeaderEpoch: epoch},
	}}}
	resp, err := q.send(ctx, req)
	if err != nil {
		return Divergence{}, err
	}
	topics := resp.(*kmsg.OffsetForLeaderEpochResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return Divergence{}, errors.New("the response to OffsetForLeaderEpoch is not about the requested partition")
	}
	p := topics[0].Partitions[0]
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		return Divergence{}, fmt.Errorf("ask the leader for the end of epoch %d: %w", epoch, err)
	}
	return Divergence{p.LeaderEpoch, p.EndOffset}, nil
}

// beforeLocalStart returns the offset just before the leader's local log, and its leader epoch. Only tiered storage has that
// record. The leader names only the epoch of its first local record, so the epoch before it must be worked out.
func (q leaderQueries) beforeLocalStart(ctx context.Context) (offset int64, epoch int32, err error) {
	localStart, epoch, err := q.offset(ctx, EarliestLocal)
	switch {
	case err != nil:
		return localStart - 1, epoch, err
	case epoch == 0: // no epoch comes before 0, so the earlier record has that epoch too
		return localStart - 1, epoch, nil
	case epoch < 0:
		return -1, NoEpoch, fmt.Errorf("the leader does not know the leader epoch of its first local offset %d", localStart)
	}
	// The record at localStart − 1 belongs to the previous epoch if that epoch reaches up to the local log. Otherwise it has the
	// same epoch as the first local record.
	earlier, err := q.epochEnd(ctx, epoch-1)
	if err != nil {
		return localStart - 1, epoch, err
	}
	if earlier.EndOffset >= localStart {
		epoch = earlier.Epoch
	}
	return localStart - 1, epoch, nil
}

// listOffsetRequest returns a follower's request for one offset.
func listOffsetRequest(broker int32, tp protocol.TopicPartition, leaderEpoch int32, timestamp int64) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version = maxListOffsetsVersion
	req.ReplicaID = broker
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition = tp.Partition
	p.CurrentLeaderEpoch = leaderEpoch
	p.Timestamp = timestamp
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: tp.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	return req
}

// listedOffset reads the response to a listOffsetRequest.
func listedOffset(resp *kmsg.ListOffsetsResponse) (offset int64, epoch int32, err error) {
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return -1, NoEpoch, errors.New("the response to ListOffsets is not about the requested partition")
	}
	p := resp.Topics[0].Partitions[0]
	return p.Offset, p.LeaderEpoch, kerr.ErrorForCode(p.ErrorCode)
}
