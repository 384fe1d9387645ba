package lag

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
)

// FetchEnds sets each value in ends to the high watermark of its partition. It leaves the value unchanged if the partition's
// leader does not respond.
func (r *Reporter) FetchEnds(ctx context.Context, ends map[protocol.TopicPartition]int64) {
	r.fetchOffsets(ctx, replica.Latest, ends)
}

// fetchOffsets is like FetchEnds. offsetKind is a special timestamp of ListOffsets: replica.Latest for the high
// watermarks, or replica.Earliest for the log start offsets.
func (r *Reporter) fetchOffsets(ctx context.Context, offsetKind int64, offsets map[protocol.TopicPartition]int64) {
	var mu sync.Mutex // guards offsets
	wait := r.ask(ctx, offsetKind, slices.Collect(maps.Keys(offsets)), func(tp protocol.TopicPartition, offset int64, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		if ok {
			offsets[tp] = offset
		}
	})
	wait()
}

// maxAsked is the most partitions in one ListOffsets request. It bounds the memory and the time that the leader needs for a
// request, so that a leader with many partitions delivers some offsets early.
const maxAsked = 5000

// offsetResponse receives the offset of one partition. ok is false if its leader has not reported one.
type offsetResponse = func(tp protocol.TopicPartition, offset int64, ok bool)

// ask requests an offset of each partition from its leader, and returns without waiting. offsetKind is as in fetchOffsets.
// ask calls respond once for each partition, on several goroutines. If ctx ends, the remaining calls have ok false. The returned
// function waits for the last call.
func (r *Reporter) ask(ctx context.Context, offsetKind int64, partitions []protocol.TopicPartition, respond offsetResponse) (wait func()) {
	led := map[int32][]protocol.TopicPartition{}
	snapshot := r.View.Snapshot()
	for _, tp := range partitions {
		offset, here := r.ownOffset(tp, offsetKind)
		p, known := snapshot.Partition(tp)
		switch {
		case here: // this broker has the offset
			respond(tp, offset, true)
		case !known || p.Leader < 0: // there is no leader to ask
			respond(tp, offset, false)
		default:
			led[p.Leader] = append(led[p.Leader], tp)
		}
	}
	var asking sync.WaitGroup
	for leader, partitions := range led {
		asking.Go(func() {
			for asked := range slices.Chunk(partitions, maxAsked) {
				found := r.listOffsets(ctx, leader, offsetKind, asked)
				for _, tp := range asked {
					offset, ok := found[tp]
					respond(tp, offset, ok)
				}
			}
		})
	}
	return asking.Wait
}

// ownOffset returns the log start offset or the high watermark of a partition that this broker leads. The second result is false
// if this broker cannot tell, for example because it is not the leader.
func (r *Reporter) ownOffset(tp protocol.TopicPartition, offsetKind int64) (offset int64, here bool) {
	if r.Replicas == nil {
		return Unknown, false
	}
	p, err := r.Replicas.Partition(tp)
	if err != nil {
		return Unknown, false
	}
	found, err := p.ListOffsets(replica.ListOffsetsRequest{Timestamp: offsetKind, CurrentLeaderEpoch: replica.NoEpoch, Client: true})
	return found.Offset, err == nil
}

// listOffsets asks one leader. It returns the offsets that it got.
func (r *Reporter) listOffsets(
	ctx context.Context, leader int32, offsetKind int64, partitions []protocol.TopicPartition,
) map[protocol.TopicPartition]int64 {
	const consumer = -1
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = consumer
	topics := map[string]int{}
	for _, tp := range partitions {
		t := protocol.TopicEntry(&req.Topics, topics, tp.Topic,
			func() kmsg.ListOffsetsRequestTopic { return kmsg.ListOffsetsRequestTopic{Topic: tp.Topic} })
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition = tp.Partition
		p.Timestamp = offsetKind
		t.Partitions = append(t.Partitions, p)
	}
	response, err := r.Peers.Send(ctx, peer.Target{Broker: leader, Purpose: peer.ForReports}, req)
	if err != nil {
		return nil
	}
	found := map[protocol.TopicPartition]int64{}
	for _, t := range response.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				found[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.Offset
			}
		}
	}
	return found
}
