package relay

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/relay/internal/machine"
	"github.com/gracchus-mq/gracchus/replica/produce"
)

// The state machine requests each write to a target with a machine.Send. This file makes the write, and reports the outcome as a
// machine.Result.

// sendTimeout limits a whole attempt.
const sendTimeout = 5 * time.Second

// sender produces batches of forwarded records to their targets.
type sender struct {
	cfg      Config
	producer produce.Sender
}

func newSender(cfg Config) *sender {
	return &sender{cfg: cfg, producer: produce.Sender{
		BrokerID:        cfg.BrokerID,
		View:            cfg.View,
		Replicas:        cfg.Replicas,
		Peers:           cfg.Peers,
		MaxRequestBytes: cfg.MaxRequestBytes,
	}}
}

// optionsOf passes on whether an earlier attempt has failed, and whether the batch is allowed to exceed max.message.bytes.
func optionsOf(req machine.Send) produce.Options {
	return produce.Options{Retry: req.Retry, Oversize: req.Oversize}
}

// sendToOne makes one attempt to write a batch to its target. The request has no batch if this broker does not know the target.
// Then sendToOne only finds out whether the target exists.
func (s *sender) sendToOne(ctx context.Context, req machine.Send) machine.Result {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout+produce.TransferTime(req.Batch))
	defer cancel()
	if req.Batch == nil {
		return s.probe(ctx, req.Target)
	}
	result, err := s.producer.Send(ctx, req.Target, req.Batch, optionsOf(req))
	// Return the buffer to its pool, but not after an error: a connection may then still be sending it.
	if err == nil {
		machine.Recycle(req.Batch)
	}
	return resultOf(req.Target, result, err)
}

// sendToAll sends one batch to several target partitions. For the targets that this broker leads, it reuses the same buffer,
// and appends it to each in turn.
//
// sendToAll never waits for another broker, be it a leader or a follower. It passes each attempt that would have to wait to
// runLater, and returns the results of the remaining attempts.
func (s *sender) sendToAll(
	ctx context.Context, req machine.Send, runLater func(attempt func() machine.Result),
) (results []machine.Result) {
	header := [record.HeaderSize]byte(req.Batch)
	for _, to := range req.Recipients() {
		copy(req.Batch, header[:]) // restore the header, which an append changes
		if !s.producer.LeadsHere(to.Target) {
			single := req.Apart(to) // for this target alone, with its own copy of the batch
			runLater(func() machine.Result { return s.sendToOne(ctx, single) })
			continue
		}
		req.Batch.ReplaceProducer(to.ProducerID, to.Epoch, to.Sequence) // the writes are idempotent, separately for each target
		appended := s.producer.AppendHere(to.Target, req.Batch, optionsOf(req))
		if appended.Done() { // Wait returns at once
			result, err := appended.Wait(ctx)
			results = append(results, resultOf(to.Target, result, err))
			continue
		}
		runLater(func() machine.Result { // the batch is in the log, and waits for the followers
			ctx, cancel := context.WithTimeout(ctx, sendTimeout)
			defer cancel()
			result, err := appended.Wait(ctx)
			return resultOf(to.Target, result, err)
		})
	}
	machine.Recycle(req.Batch)
	return results
}

// resultOf returns the result of a write.
func resultOf(target protocol.TopicPartition, r produce.Result, err error) machine.Result {
	if err != nil { // it may still mean that the batch is written
		r.Offset = -1
	}
	return machine.Result{Target: target, Outcome: outcomeOf(err), Offset: r.Offset, Err: err, Invalid: r.Invalid}
}

// probe asks ZooKeeper whether a target exists. The broker's view of the cluster is not enough: it
// is empty after a start, and learns of new topics late. If the target exists, the outcome is Retry: the view will soon have it.
func (s *sender) probe(ctx context.Context, target protocol.TopicPartition) machine.Result {
	r := machine.Result{Target: target, Outcome: machine.Retry}
	partitions, err := s.cfg.StoredPartitions(ctx, target.Topic)
	switch {
	case err != nil:
		r.Err = err
	case partitions == 0:
		r.Outcome = machine.NoTopic
		r.Err = errors.New("the topic does not exist")
	case target.Partition >= partitions:
		r.Outcome = machine.NoPartition
		r.Err = fmt.Errorf("the topic has only %d partitions", partitions)
	default:
		r.Err = errors.New("the controller has not announced the topic")
	}
	return r
}

// outcomeOf classifies the error of a produce. After an unknown error the batch may have been
// written, so the outcome is Retry.
func outcomeOf(err error) machine.Outcome {
	if err == nil {
		return machine.Written
	}
	code, _ := errors.AsType[*kerr.Error](err)
	switch code {
	case kerr.DuplicateSequenceNumber: // an earlier attempt has written it
		return machine.Written
	case kerr.OutOfOrderSequenceNumber, kerr.InvalidProducerEpoch, kerr.UnknownProducerID:
		return machine.OutOfOrder
	case kerr.MessageTooLarge, kerr.RecordListTooLarge:
		return machine.TooLarge
	case kerr.InvalidRecord, kerr.InvalidTimestamp, kerr.UnsupportedCompressionType, kerr.UnsupportedForMessageFormat:
		return machine.Refused
	case kerr.PolicyViolation, kerr.InvalidTopicException: // the target is a relay topic or an internal topic; treat it as missing
		return machine.NoTopic
	}
	return machine.Retry
}
