package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// donors fetches committed batches from the other replicas of a partition, for the repair of this one. It sends the Fetch of a consumer
// with logend.AnyReplica, Kafka's debugging replica id. Kafka answers that too, as a leader and as a follower.
type donors struct {
	partition *Partition
	peers     Peers // nil without other brokers
}

const (
	// donorBytes is how much one request asks for.
	donorBytes = 1 << 20
	// donorWait is how long a replica may wait for its high watermark, or for records in tiered storage.
	donorWait = 500 * time.Millisecond
	// donorTimeout is how long it may take to answer.
	donorTimeout = 5 * time.Second
)

// others returns the other replicas, and the ISR. The leader comes first, and then the replicas in sync.
func (d donors) others() (ids, isr []int32) {
	p := d.partition
	current := p.roleState.Load()
	isr = current.isr
	if state, known := p.shared.view.Snapshot().Partition(p.tp); known && !current.isAssignedLeader {
		isr = state.ISR
	}
	rank := func(id int32) int {
		switch {
		case id == current.leader:
			return 0
		case slices.Contains(isr, id):
			return 1
		}
		return 2
	}
	ids = slices.DeleteFunc(slices.Clone(current.replicas), func(id int32) bool { return id == p.shared.broker })
	slices.SortStableFunc(ids, func(a, b int32) int { return cmp.Compare(rank(a), rank(b)) })
	return ids, isr
}

// offers returns a function with which a repair asks the other replicas, one after the other, for their batches from an offset on.
func (d donors) offers(ctx context.Context) commitlog.Replicas {
	ids, isr := d.others()
	hasRole := len(d.partition.roleState.Load().replicas) > 0
	return func(offset int64) iter.Seq2[commitlog.Offer, error] {
		return func(yield func(commitlog.Offer, error) bool) {
			if !hasRole {
				yield(commitlog.Offer{}, errors.New("the controller has not named the other replicas yet"))
			}
			for _, id := range ids {
				batches, err := d.ask(ctx, id, offset)
				if err != nil {
					err = fmt.Errorf("the replica on broker %d has not answered: %w", id, err)
				}
				if !yield(commitlog.Offer{Broker: id, InSync: slices.Contains(isr, id), Batches: batches}, err) {
					return
				}
			}
		}
	}
}

// ask returns the batches of one replica from an offset on. It returns none if the replica certainly lacks that offset intact.
func (d donors) ask(ctx context.Context, broker int32, offset int64) ([]byte, error) {
	if d.peers == nil || !d.partition.shared.alive(broker) {
		return nil, commitlog.ErrReplicaAbsent
	}
	ctx, cancel := context.WithTimeout(ctx, donorTimeout)
	defer cancel()
	target := peer.Target{Broker: broker, Purpose: peer.ForRepair}
	result, err := d.fetch(ctx, target, offset)
	if err != nil {
		return nil, err
	}
	err = kerr.ErrorForCode(result.ErrorCode)
	switch {
	case errors.Is(err, kerr.CorruptMessage), errors.Is(err, kerr.OffsetOutOfRange):
		return nil, nil
	case err == nil && len(result.RecordBatches) > 0:
		return result.RecordBatches, nil
	}
	// The replica may have the offset above its high watermark, or may not be ready.
	tp := d.partition.tp
	ends, askErr := logend.Ask(ctx, d.peers, target, []protocol.TopicPartition{tp})
	if askErr == nil && ends[tp].Err == nil && ends[tp].End.Offset <= offset {
		return nil, nil
	}
	return nil, cmp.Or(err, commitlog.ErrNotCommitted)
}

func (d donors) fetch(ctx context.Context, target peer.Target, offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	tp := d.partition.tp
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition = tp.Partition
	asked.FetchOffset = offset
	asked.PartitionMaxBytes = donorBytes
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID = logend.AnyReplica
	req.ReplicaState.ID = logend.AnyReplica
	req.MaxWaitMillis = int32(donorWait.Milliseconds())
	req.MinBytes = 1
	req.MaxBytes = donorBytes
	id := d.partition.TopicID()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: tp.Topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	if id.IsZero() {
		const lastVersionWithNames = 12
		req.Version = lastVersionWithNames
	}
	response, err := d.peers.Send(ctx, target, req)
	if err != nil {
		return nil, err
	}
	resp := response.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errors.New("the response to Fetch is not about the requested partition")
	}
	return &resp.Topics[0].Partitions[0], nil
}

// readForRepair serves the fetch of another replica's donors. result has the log's offsets so far. Unlike a consumer, that replica
// needs the empty batches too, and must tell damage from a disk that has failed.
func (p *Partition) readForRepair(log *commitlog.Log, req *ReadRequest, result ReadResult) (ReadResult, error) {
	result.End = result.HighWatermark
	var err error
	result.Range, err = log.Reader.Read(req.Offset, req.MaxBytes, result.End, req.MinOne)
	switch {
	case errors.Is(err, commitlog.ErrDamaged):
		return noReadResult, fmt.Errorf("%v is damaged at offset %d: %w", p.tp, req.Offset, kerr.CorruptMessage)
	case err != nil:
		return p.handleFailedRead(log, req, result, err)
	}
	return result, nil
}
