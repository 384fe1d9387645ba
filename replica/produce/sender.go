// Package produce writes a broker's own batches to partitions of ordinary topics, on whichever broker leads them. These are dead
// letters, the records of __remote_log_metadata, and the records that a relay forwards. The package is not a stable API.
//
// A Gracchus leader requires no ACL on the topic for these batches, and counts them against no quota. A Kafka leader treats
// them like those of a client. The partition must not belong to a relay topic.
package produce

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica"
)

const (
	// replicationTimeout is how long another broker that gets a batch waits for its followers. It is short, because
	// responses on a connection keep their order: the batches for other partitions wait behind this one.
	replicationTimeout = 500 * time.Millisecond
	// remoteMetadataTimeout is used instead of replicationTimeout with Options.RemoteMetadata.
	remoteMetadataTimeout = 5 * time.Second
	// produceVersion is the first version of Produce that supports both zstd and errors for single records.
	produceVersion = 8
	// requestOverhead is an upper bound for the bytes of a Produce request besides its batch.
	requestOverhead = 400
)

// Sender writes batches. It is safe for concurrent use.
type Sender struct {
	BrokerID int32
	View     *cluster.View
	Replicas *replica.Replicas
	Peers    peer.Sender
	// MaxRequestBytes is socket.request.max.bytes. The other brokers are assumed to have the same value. 0 means no limit.
	MaxRequestBytes int32
}

// Options say how a batch is sent.
type Options struct {
	// Retry is for a batch that has failed before. It uses a separate connection, so that a partition that keeps failing does
	// not delay other partitions.
	Retry bool
	// Oversize lets the batch exceed max.message.bytes. It is for a single record that has no other place to go, such as a dead letter.
	Oversize bool
	// RemoteMetadata is for __remote_log_metadata. Its batches have no producer id, so a retry after a timeout would append them
	// again. They therefore wait longer for the followers, on a connection of their own.
	RemoteMetadata bool
}

// connection returns the connection to another broker, and how long that broker waits for its followers.
func (o Options) connection() (peer.Purpose, time.Duration) {
	switch {
	case o.RemoteMetadata:
		return peer.ForRemoteMetadataWrites, remoteMetadataTimeout
	case o.Retry:
		return peer.ForRelayRetries, replicationTimeout
	}
	return peer.ForRelay, replicationTimeout
}

// TransferTime returns how long it takes to send a batch at 5 MB/s. Callers add it to their timeouts. Otherwise
// every attempt with a large batch could time out.
func TransferTime(batch []byte) time.Duration {
	const perMiB = 200 * time.Millisecond
	return time.Duration(len(batch)>>20) * perMiB
}

// Result is what the leader says about a batch.
type Result struct {
	Offset  int64   // of the first record; valid if there is no error
	Invalid []int32 // the indexes of the records that the leader refuses
}

// Send makes one attempt to write a batch, and waits for the in-sync replicas.
//
// After an error, the batch might have been written nevertheless.
// The request might even still be in progress, so the caller must not change the batch's bytes then.
func (s *Sender) Send(ctx context.Context, to protocol.TopicPartition, batch []byte, o Options) (Result, error) {
	switch p, known := s.View.Snapshot().Partition(to); {
	case !known:
		return Result{}, kerr.UnknownTopicOrPartition
	case p.Leader == cluster.NoLeader:
		return Result{}, kerr.LeaderNotAvailable
	case p.Leader == s.BrokerID:
		return s.AppendHere(to, batch, o).Wait(ctx)
	default:
		return s.produce(ctx, p.Leader, to, batch, o)
	}
}

// LeadsHere reports whether this broker leads a partition, as far as it knows.
func (s *Sender) LeadsHere(to protocol.TopicPartition) bool {
	p, known := s.View.Snapshot().Partition(to)
	return known && p.Leader == s.BrokerID
}

// AppendHere appends a batch to a partition that this broker leads, without waiting for the followers. It may change the header
// of the batch, and does not keep the bytes. The caller must call Wait on the result.
func (s *Sender) AppendHere(to protocol.TopicPartition, batch []byte, o Options) Appended {
	p, err := s.Replicas.Partition(to)
	if err != nil {
		return Appended{err: err}
	}
	writer := replica.ThisBroker
	if o.RemoteMetadata {
		writer = replica.ThisBrokerTiering
	}
	result, err := p.Append(batch, replica.AppendRequest{
		Origin:         record.Client, // the batch is validated like that of a client
		Writer:         writer,
		ProduceVersion: produceVersion,
		Acks:           replica.AcksAll,
		Oversize:       o.Oversize,
		DefersDiskWait: true,
	})
	if err != nil {
		return Appended{err: err}
	}
	replicated := make(chan error, 1)
	// The callback runs when the high watermark has passed the batch. If it has already, done is true, and there is no call.
	stop, done := p.Committer.NotifyAt(result.LastOffset+1, result.LeaderEpoch, func(err error) { replicated <- err })
	if done {
		return Appended{offset: result.BaseOffset}
	}
	return Appended{offset: result.BaseOffset, replicated: replicated, stop: stop}
}

// Appended is the result of AppendHere.
type Appended struct {
	offset     int64
	err        error
	replicated <-chan error // nil if there is nothing to wait for
	stop       func() bool  // cancels the callback that sends to replicated
}

// Done reports whether the result was known at once. Then Wait does not block.
func (a Appended) Done() bool { return a.replicated == nil }

// Wait waits for the in-sync replicas, and returns what Send returns.
func (a Appended) Wait(ctx context.Context) (Result, error) {
	result := Result{Offset: a.offset}
	if refused, ok := errors.AsType[*record.InvalidRecordError](a.err); ok {
		for _, r := range refused.RecordErrors {
			result.Invalid = append(result.Invalid, r.BatchIndex)
		}
	}
	if a.Done() {
		return result, a.err
	}
	select {
	case err := <-a.replicated:
		return result, err
	case <-ctx.Done():
		a.stop()
		return result, kerr.RequestTimedOut
	}
}

// produce sends a batch to another broker, which leads the partition.
func (s *Sender) produce(
	ctx context.Context, leader int32, to protocol.TopicPartition, batch []byte, o Options,
) (result Result, err error) {
	if s.MaxRequestBytes > 0 && len(batch) > int(s.MaxRequestBytes)-requestOverhead { // the leader would just close the connection
		return result, fmt.Errorf("batch of %d bytes, socket.request.max.bytes is %d: %w", len(batch), s.MaxRequestBytes, kerr.MessageTooLarge)
	}
	req := kmsg.NewPtrProduceRequest()
	if o.Oversize {
		req.TransactionID = new(protocol.OversizeID) // Produce has no field for this option, so a reserved id carries it
	}
	req.Version = produceVersion
	req.Acks = replica.AcksAll
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: to.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: to.Partition, Records: batch}},
	}}
	purpose, timeout := o.connection()
	req.TimeoutMillis = int32((timeout + TransferTime(batch)).Milliseconds())
	response, err := s.Peers.Send(ctx, peer.Target{Broker: leader, Purpose: purpose}, req)
	if err != nil {
		// Do not wrap err. If it had a Kafka error code, callers would conclude that the partition has refused the batch.
		return result, fmt.Errorf("broker %d: %v", leader, err)
	}
	topics := response.(*kmsg.ProduceResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return result, fmt.Errorf("the response of broker %d is not about one partition", leader)
	}
	p := &topics[0].Partitions[0]
	result.Offset = p.BaseOffset
	for _, r := range p.ErrorRecords {
		result.Invalid = append(result.Invalid, r.RelativeOffset)
	}
	err = kerr.ErrorForCode(p.ErrorCode)
	if errors.Is(err, kerr.TopicAuthorizationFailed) { // from a Kafka leader, for example
		err = fmt.Errorf("give the brokers' user the right WRITE on the topic: %w", err)
	}
	return result, err
}
