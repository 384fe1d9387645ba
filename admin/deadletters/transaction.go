package deadletters

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// ProducerOptions returns the options for the client in Resender.Producer.
func (r *Resender) ProducerOptions() []kgo.Opt {
	// These version limits keep the client on the transaction protocol from before KIP-890. kgo commits offsets only for members
	// of a group, so this file sends those requests itself, and sometimes EndTxn too. With KIP-890, that EndTxn would change the
	// producer's epoch without kgo's knowledge.
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 11)
	versions.SetMaxKeyVersion(kmsg.EndTxn.Int16(), 4)
	versions.SetMaxKeyVersion(kmsg.TxnOffsetCommit.Int16(), 4)
	return []kgo.Opt{
		kgo.MaxVersions(versions),
		kgo.TransactionalID(admin.PositionGroup(r.Group)),
		kgo.TransactionTimeout(time.Minute),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), // a letter goes back to its original partition
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.WithCompressor(&r.compressor),
		// The client's size limits are about 1 GiB, so that in effect only the topic's own limit applies.
		kgo.BrokerMaxWriteBytes(1 << 30),
		kgo.ProducerBatchMaxBytes(1<<30 - 1<<20),
	}
}

// position is a committed offset of the [admin.PositionGroup].
type position struct {
	topic     string
	partition int32
	offset    int64
	metadata  string
}

// produceError says why a topic has not taken a record.
type produceError struct {
	topic string
	err   error
}

func (e *produceError) Error() string { return fmt.Sprintf("topic %s: %v", e.topic, e.err) }
func (e *produceError) Unwrap() error { return e.err }

// commit writes records and a position in one transaction.
func commit(ctx context.Context, cl *kgo.Client, group string, records []*kgo.Record, p position) (err error) {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	defer func() {
		if err == nil {
			return
		}
		if abortErr := cl.AbortBufferedRecords(ctx); abortErr == nil {
			_ = cl.EndTransaction(ctx, kgo.TryAbort) // if this fails, the next run or the timeout aborts it
		}
	}()
	for _, result := range cl.ProduceSync(ctx, records...) {
		if result.Err != nil {
			return &produceError{result.Record.Topic, result.Err}
		}
	}
	id, epoch, err := cl.ProducerID(ctx)
	if err != nil {
		return err
	}
	t := transaction{cl: cl, group: group, id: id, epoch: epoch}
	if err := retry(ctx, t.addOffsets); err != nil {
		return err
	}
	if err := retry(ctx, func(ctx context.Context) error { return t.commitOffset(ctx, p) }); err != nil {
		return err
	}
	// Without records, kgo sends no EndTxn, so send it here. EndTransaction then only resets the client's state.
	if len(records) == 0 {
		if err := retry(ctx, t.end); err != nil {
			return err
		}
	}
	return cl.EndTransaction(ctx, kgo.TryCommit)
}

// transaction sends the requests of an open transaction. The group's name also serves as the transactional id.
type transaction struct {
	cl    *kgo.Client
	group string
	id    int64
	epoch int16
}

func (t transaction) addOffsets(ctx context.Context) error {
	req := kmsg.AddOffsetsToTxnRequest{TransactionalID: t.group, Group: t.group, ProducerID: t.id, ProducerEpoch: t.epoch}
	resp, err := req.RequestWith(ctx, t.cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (t transaction) commitOffset(ctx context.Context, p position) error {
	partition := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	partition.Partition = p.partition
	partition.Offset = p.offset
	partition.Metadata = &p.metadata
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID = t.group
	req.Group = t.group
	req.ProducerID = t.id
	req.ProducerEpoch = t.epoch
	req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: p.topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{partition}}}
	resp, err := req.RequestWith(ctx, t.cl)
	if err != nil {
		return err
	}
	for _, topic := range resp.Topics {
		for _, result := range topic.Partitions {
			if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
				return err
			}
		}
	}
	return nil
}

func (t transaction) end(ctx context.Context) error {
	req := kmsg.EndTxnRequest{TransactionalID: t.group, ProducerID: t.id, ProducerEpoch: t.epoch, Commit: true}
	resp, err := req.RequestWith(ctx, t.cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// retry repeats a request after temporary errors, until ctx ends. It gives up at once on an unknown topic, although Kafka counts
// that error as retriable.
func retry(ctx context.Context, ask func(context.Context) error) error {
	for {
		err := ask(ctx)
		isTemporary := kerr.IsRetriable(err) || errors.Is(err, kerr.ConcurrentTransactions)
		if !isTemporary || errors.Is(err, kerr.UnknownTopicOrPartition) {
			return err
		}
		if ctxErr := async.Sleep(ctx, 20*time.Millisecond); ctxErr != nil {
			return err // the request's error says more than that of ctx
		}
	}
}
