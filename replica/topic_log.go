package replica

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// TopicLog is an internal topic, as its coordinator uses it to store its state.
type TopicLog struct {
	// EndsTransaction, if set, reports whether a batch ends a transaction. Such a batch is written even to a full disk.
	EndsTransaction func(record.Batch) bool

	replicas *Replicas
	topic    string
}

// TopicLog returns the log of a topic, which need not exist yet.
func (r *Replicas) TopicLog(topic string) TopicLog { return TopicLog{replicas: r, topic: topic} }

// Append appends a coordinator's batch. epoch is the leader epoch in which the coordinator took
// over the partition. Append fails unless this broker has led without interruption since then. It
// changes the batch in place and does not keep it.
//
// It calls done once: with the batch's base offset when acks are satisfied, or with an error from
// Partition.Append or Committer.NotifyAt. The call can happen before Append returns. done runs without
// any lock, and must not block.
func (l TopicLog) Append(partition, epoch int32, batch record.Batch, acks int16, done func(base int64, err error)) {
	p, err := l.partition(partition)
	if err != nil {
		done(-1, err)
		return
	}
	p.appendForCoordinator(batch, AppendRequest{Acks: acks, LedSince: epoch, endsTransaction: l.EndsTransaction}, done)
}

// appendForCoordinator appends a coordinator's batch, see TopicLog.Append.
func (p *Partition) appendForCoordinator(batch record.Batch, req AppendRequest, done func(base int64, err error)) {
	req.Origin = record.Coordinator
	r, err := p.Append(batch, req)
	if err != nil {
		done(-1, err)
		return
	}
	if req.Acks == AcksAll {
		// NotifyAt calls the callback when the high watermark has passed the batch. If that is so already, it only returns true.
		// The ignored result is a function that cancels the wait.
		_, committed := p.Committer.NotifyAt(r.LastOffset+1, r.LeaderEpoch, func(err error) { done(r.BaseOffset, err) })
		if !committed {
			return // the callback calls done
		}
	}
	done(r.BaseOffset, nil)
}

// DeleteRecords moves the log start offset to offset, or to the high watermark if that is lower.
// epoch is as in Append. Errors are those of Partition.DeleteRecords, except that an internal topic is not refused.
func (l TopicLog) DeleteRecords(partition, epoch int32, offset int64) error {
	p, err := l.partition(partition)
	if err != nil {
		return err
	}
	_, _, err = p.deleteRecords(offset, epoch) // the ignored results are for a caller that waits until the followers have deleted too
	return err
}

// Hangs reports whether the partition's disk is known to hang. Append may block for long then.
func (l TopicLog) Hangs(partition int32) bool {
	return l.replicas.Hangs(protocol.TopicPartition{Topic: l.topic, Partition: partition})
}

// NotifyCommitted calls done once: with nil when all records that are in the partition now are
// committed, or with an error of Partition.Log or NotifyAt. Records are not committed while
// there are fewer in-sync replicas than min.insync.replicas. The call can happen before
// NotifyCommitted returns. done runs without any lock, and must not block.
func (l TopicLog) NotifyCommitted(partition, epoch int32, done func(error)) {
	log, p, err := l.log(partition)
	if err != nil {
		done(err)
		return
	}
	_, committed := p.Committer.NotifyAt(log.EndOffset(), epoch, func(err error) {
		if errors.Is(err, kerr.NotEnoughReplicasAfterAppend) {
			err = nil // the records are committed, although the ISR is too small by now
		}
		done(err)
	})
	if committed {
		done(nil)
	}
}

// ConfirmLeader asks the in-sync replicas whether this broker still leads, so that a coordinator does not answer from
// outdated state. Errors are those of Partition.ConfirmLeader and Replicas.Partition.
func (l TopicLog) ConfirmLeader(ctx context.Context, partition, epoch int32) error {
	p, err := l.partition(partition)
	if err != nil {
		return err
	}
	return p.ConfirmLeader(ctx, epoch)
}

// unknownMaxBatch is what MaxBatchBytes returns for a partition without a log on this broker. Appends to it fail anyway.
const unknownMaxBatch = 1 << 20

// MaxBatchBytes returns the size of the largest batch that a partition accepts.
func (l TopicLog) MaxBatchBytes(partition int32) int {
	log, _, err := l.log(partition)
	if err != nil {
		return unknownMaxBatch
	}
	cfg := log.Config()
	return int(min(cfg.MaxMessageBytes, cfg.SegmentBytes))
}

// Bounds returns the log start offset and the log end offset of a partition. Errors are those
// of Partition.Log.
func (l TopicLog) Bounds(partition int32) (start, end int64, err error) {
	log, _, err := l.log(partition)
	if err != nil {
		return 0, 0, err
	}
	return log.StartOffset(), log.EndOffset(), nil
}

// Read appends whole batches of a partition to dst, committed or not. It begins with the batch that has
// the offset from, or else with the next batch, and stops before the offset end. It reads about maxBytes,
// but at least one batch. At the end of the log it appends nothing. Errors are those of
// Partition.Log and commitlog.Reader.Read.
func (l TopicLog) Read(dst []byte, partition int32, from, end int64, maxBytes int32) ([]byte, error) {
	log, p, err := l.log(partition)
	if err != nil {
		return dst, err
	}
	const atLeastOneBatch = true
	r, err := log.Reader.Read(from, maxBytes, end, atLeastOneBatch)
	if err != nil {
		return dst, p.roleState.translateLogError(err)
	}
	defer r.Release()
	read, err := r.AppendTo(dst)
	if err != nil {
		return dst, p.roleState.translateLogError(err)
	}
	added := read[len(dst):] // because of maxBytes, the last batch may be incomplete
	return read[:len(dst)+wholeBatches(added)], nil
}

// wholeBatches returns the length of b without an incomplete batch at its end. Damaged bytes are
// included, so that the caller of Read detects the damage.
func wholeBatches(b []byte) int {
	for rest := b; ; {
		_, next, err := record.NextEntry(rest)
		switch {
		case errors.Is(err, record.ErrTruncated): // rest is empty, or an incomplete batch
			return len(b) - len(rest)
		case err != nil:
			return len(b)
		}
		rest = next
	}
}

func (l TopicLog) partition(n int32) (*Partition, error) {
	return l.replicas.Partition(protocol.TopicPartition{Topic: l.topic, Partition: n})
}

func (l TopicLog) log(n int32) (*commitlog.Log, *Partition, error) {
	p, err := l.partition(n)
	if err != nil {
		return nil, nil, err
	}
	log, err := p.Log()
	return log, p, err
}
