package catalog

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
)

// This file has the requests with which a broker reads __remote_log_metadata. The broker reads it like an ordinary consumer. A
// metadataPartition has the read position in one partition, and the tables that were built so far.

const (
	latest, earliest = -1, -2 // the timestamps of ListOffsets
	clientReplicaID  = -1

	maxPartitionBytes = 256 << 10
	maxFetchBytes     = 2 << 20
)

var (
	errNotInResponse = errors.New("the leader's response lacks the partition")
	errRestarted     = errors.New("this broker reads it again from its start")
)

// errorFor returns the error of a code in a response.
func errorFor(code int16) error {
	err := kerr.ErrorForCode(code)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return fmt.Errorf("give the brokers' user the rights READ and WRITE on the topic: %w", err)
	}
	return err
}

// listOffset returns the latest or the earliest offset of m. It sends ListOffsets as a client, and not as a replica, because a new
// leader gives a client an offset only once its high watermark covers all committed records.
func (c *consumer) listOffset(ctx context.Context, m *metadataPartition, timestamp int64) (int64, error) {
	if err := m.offsetRequests.Acquire(ctx); err != nil {
		return 0, err
	}
	defer m.offsetRequests.Release()
	state, ok := c.cfg.View.Snapshot().Partition(m.tp)
	if !ok || state.Leader < 0 {
		return 0, kerr.LeaderNotAvailable
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = clientReplicaID
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: m.tp.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
		{Partition: m.tp.Partition, CurrentLeaderEpoch: state.LeaderEpoch, Timestamp: timestamp},
	}}}
	resp, err := c.cfg.Peers.Send(ctx, peer.Target{Broker: state.Leader, Purpose: peer.ForRemoteOffsets}, req)
	if err != nil {
		return 0, err
	}
	topics := resp.(*kmsg.ListOffsetsResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return 0, errNotInResponse
	}
	p := &topics[0].Partitions[0]
	if p.ErrorCode == 0 && p.Offset < 0 {
		return 0, kerr.OffsetNotAvailable
	}
	return p.Offset, errorFor(p.ErrorCode)
}

// fetch sends one fetch to the leader of these partitions, and applies its response. It leaves out the partitions that are
// pausing after an error. It reports whether any partition got records.
func (c *consumer) fetch(ctx context.Context, t *metadataTopic, leader int32, partitions []ledPartition) (progress bool) {
	var due []*metadataPartition
	asked := kmsg.FetchRequestTopic{TopicID: t.id}
	for _, m := range partitions {
		if from, ok := m.nextFetch(); ok {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition = m.tp.Partition
			p.CurrentLeaderEpoch = m.state.LeaderEpoch
			p.PartitionMaxBytes = maxPartitionBytes
			p.FetchOffset = from.offset
			p.LastFetchedEpoch = from.lastEpoch
			due = append(due, m.metadataPartition)
			asked.Partitions = append(asked.Partitions, p)
		}
	}
	if len(due) == 0 {
		return false
	}
	results, sendErr := c.sendFetch(ctx, leader, asked)
	for i, m := range due {
		p := &asked.Partitions[i]
		result := results[m.tp.Partition]
		var err error
		switch {
		case result != nil:
			err = c.applyResult(ctx, t, m, position{p.FetchOffset, p.LastFetchedEpoch}, result)
		case sendErr != nil:
			err = sendErr
		default:
			err = errNotInResponse
		}
		m.endFetch(err) // an error starts the partition's pause
		next, _ := m.nextFetch()
		progress = progress || next.offset > p.FetchOffset
	}
	return progress
}

// sendFetch returns the results of a fetch by partition number.
func (c *consumer) sendFetch(
	ctx context.Context, leader int32, topic kmsg.FetchRequestTopic,
) (map[int32]*kmsg.FetchResponseTopicPartition, error) {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID = clientReplicaID
	req.ReplicaState.ID = clientReplicaID
	req.MaxWaitMillis = int32(fetchWait.Milliseconds())
	req.MinBytes = 1
	req.MaxBytes = maxFetchBytes
	req.Topics = []kmsg.FetchRequestTopic{topic}
	response, err := c.cfg.Peers.Send(ctx, peer.Target{Broker: leader, Purpose: peer.ForRemoteMetadata}, req)
	if err != nil {
		return nil, err
	}
	resp := response.(*kmsg.FetchResponse)
	results := map[int32]*kmsg.FetchResponseTopicPartition{}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			results[t.Partitions[i].Partition] = &t.Partitions[i]
		}
	}
	return results, errorFor(resp.ErrorCode)
}

// applyResult adds the fetched records to the partition's tables. from is the position that the fetch has asked for. Invalid records
// are logged and skipped.
func (c *consumer) applyResult(
	ctx context.Context, t *metadataTopic, m *metadataPartition, from position, result *kmsg.FetchResponseTopicPartition,
) error {
	err := errorFor(result.ErrorCode)
	diverges := err == nil && result.DivergingEpoch.EndOffset >= 0
	if diverges || errors.Is(err, kerr.OffsetOutOfRange) {
		return c.restart(ctx, t, m, from)
	}
	if err != nil {
		return err
	}
	return m.apply(from, result.RecordBatches, func(offset int64, err error) {
		if c.warnings.Allow() {
			c.cfg.Logger.Warn("skipped a record that does not describe a remote segment",
				"partition", m.tp.String(), "offset", offset, "err", err)
		}
	})
}

// restart replaces m by an empty metadataPartition, so that the partition is read again from its start. It is called when the
// leader's log lacks the fetch position, for example because it has lost records. The old tables would keep those records, which
// other brokers never see. restart returns errRestarted even after a success, because the fetch itself has failed.
func (c *consumer) restart(ctx context.Context, t *metadataTopic, m *metadataPartition, from position) error {
	start, err := c.listOffset(ctx, m, earliest)
	if err != nil {
		return err
	}
	replaced := t.partitions[m.tp.Partition].CompareAndSwap(m, newMetadataPartition(m.tp.Partition, start))
	if replaced && from.offset > 0 { // at offset 0 this broker had read nothing yet
		c.cfg.Logger.Warn("the list of remote segments has lost records; this broker reads it again",
			"partition", m.tp.String(), "offset", from.offset, "start", start)
	}
	return errRestarted
}
