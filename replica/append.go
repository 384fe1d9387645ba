package replica

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file appends a batch on the leader. It validates the batch without a lock, writes it, wakes the waiting requests, and
// syncs the log if the topic asks for that.

// AppendResult says where a batch is in the log.
type AppendResult struct {
	BaseOffset, LastOffset int64
	// AppendTimeMS is the append time on a LogAppendTime topic, else −1. For a duplicate it is
	// the maximum timestamp of the original batch, as in Kafka.
	AppendTimeMS int64
	LogStart     int64
	Duplicate    bool // the batch was already in the log
	WaitsForDisk bool // with DefersDiskWait: the batch is not on the disk yet, so acks=1 must wait with NotifyOnDisk
	// For acks=all, the caller passes LeaderEpoch and LastOffset+1 to NotifyAt, which reports when the batch is committed.
	LeaderEpoch int32
}

// Append appends one batch. Before Produce 3, records is a message set, which is converted to
// one batch. Append may change records in place and does not keep them. When it returns, the
// batch is in the log. With acks=1 and a durable topic it is also on the disk, unless req.DefersDiskWait is set. For acks=all,
// wait with NotifyAt afterwards. A message set without a complete message changes nothing, and its
// offsets are −1, as in Kafka.
//
// Errors wrap kerr.NotLeaderForPartition, KafkaStorageError or UnknownTopicOrPartition,
// depending on the role; InvalidRequiredAcks; InvalidTopicException for an internal topic;
// NotEnoughReplicas if acks=all cannot be satisfied; or those of record.ValidateForLeader and
// commitlog.Log.AppendAsLeader. An error means that nothing was appended, with two exceptions: KafkaStorageError
// from a disk that is not full (see vfs.IsNoSpace), and NotLeaderForPartition if the leadership ends during the call.
func (p *Partition) Append(records []byte, req AppendRequest) (AppendResult, error) {
	converted := isConverted(records) // whether they have an old format, for the metrics; checked before the append changes them
	result, err := p.append(records, req)
	if err != nil {
		p.traffic.countRefusal(len(records), err, &p.shared.refusals)
		return result, err
	}
	p.traffic.countAppend(len(records), converted, &result)
	p.shared.noteProducer(p) // background work slows down while producers are active
	return result, nil
}

func (p *Partition) append(records []byte, req AppendRequest) (AppendResult, error) {
	if !ValidAcks(req.Acks) {
		return AppendResult{}, fmt.Errorf("append to %v with acks=%d: %w", p.tp, req.Acks, kerr.InvalidRequiredAcks)
	}
	if req.Origin == record.Client && req.Writer != AdminClient && p.internal {
		return AppendResult{}, fmt.Errorf("append to internal topic %s: %w", p.tp.Topic, kerr.InvalidTopicException)
	}
	r, err := p.roleState.roleForAppend(req)
	if err != nil {
		return AppendResult{}, err
	}
	// Validate before taking the lock: this is most of the work.
	cfg := r.log.Config()
	b, appendTime, err := p.validate(records, cfg, req)
	if err != nil {
		return AppendResult{}, fmt.Errorf("append to %v: %w", p.tp, err)
	}
	if b == nil { // a message set without a complete message
		return AppendResult{
			BaseOffset:   -1,
			LastOffset:   -1,
			AppendTimeMS: record.NoTimestamp,
			LogStart:     r.log.StartOffset(),
			LeaderEpoch:  r.leaderEpoch,
		}, nil
	}
	if req.Origin == record.Client {
		if err := p.checkTopicPolicies(cfg, b, req); err != nil {
			return AppendResult{}, fmt.Errorf("append to %v: %w", p.tp, err)
		}
		disk := r.log.Disk()
		if err := disk.BeginAppend(len(b)); err != nil { // fails, for example, if too many bytes wait for the disk
			return AppendResult{}, p.roleState.diskRefusal(r.log, b, err)
		}
		defer disk.EndAppend(len(b))
	}
	return p.appendValidated(b, appendTime, req)
}

// diskRefusal returns the error for a batch that the disk refuses for now. If a mirror has also made the topic read-only, the
// producer gets that error instead, because it would retry in vain.
func (s *roleState) diskRefusal(log *commitlog.Log, b record.Batch, diskErr error) error {
	if err := s.checkWritable(log, b); err != nil {
		return fmt.Errorf("append to %v: %w", s.tp, err)
	}
	return fmt.Errorf("append to %v: %w", s.tp, diskErr)
}

// appendValidated writes a batch that has passed validation, wakes the waiting requests, and applies flush.messages.
func (p *Partition) appendValidated(b record.Batch, appendTime int64, req AppendRequest) (AppendResult, error) {
	written, err := p.appendUnderLock(b, req)
	if err != nil {
		return AppendResult{}, err
	}
	info := &written.info
	switch {
	case info.Duplicate: // the log has not changed
	case written.watermarkMoved:
		p.Committer.announce(written.role, allChanges, req.Wakeups) // wakes the waiting requests; Wakeups collects the fetches among them
	default:
		p.watchers.notify(Appends, req.Wakeups)
	}
	// A duplicate waits for the disk, too: the original may not be there yet. Other values of acks leave the wait to the high watermark.
	waitsForJournal := written.waitsForDisk && !req.DefersDiskWait
	if req.Acks == AcksLeader && (waitsForJournal || written.role.exceedsFlushMessages()) {
		if err := p.Committer.awaitDisk(written.role, info.LastOffset+1); err != nil {
			return AppendResult{}, err
		}
	}
	result := AppendResult{
		BaseOffset:   info.FirstOffset,
		LastOffset:   info.LastOffset,
		AppendTimeMS: appendTime,
		LogStart:     info.LogStartOffset,
		Duplicate:    info.Duplicate,
		WaitsForDisk: written.waitsForDisk && req.DefersDiskWait,
		LeaderEpoch:  written.role.leaderEpoch,
	}
	if info.Duplicate {
		result.AppendTimeMS = info.MaxTimestamp
	}
	return result, nil
}

// roleForAppend returns this broker's role, with the leader epoch, the ISR and the log, if that role allows the append.
func (s *roleState) roleForAppend(req AppendRequest) (*role, error) {
	r := s.Load()
	var err error
	if req.Origin == record.Coordinator {
		// A coordinator's state is valid only if this broker has led without interruption since the coordinator began.
		err = r.checkAppendSince(s.tp, req.LedSince)
	} else {
		err = r.checkLeader(s.tp, NoEpoch)
	}
	if err != nil {
		return nil, err
	}
	if req.Acks == AcksAll && !r.enoughInSync() {
		return nil, fmt.Errorf("append to %v: in-sync replicas %v, min.insync.replicas is %d: %w",
			s.tp, r.isr, r.log.Config().MinInsyncReplicas, kerr.NotEnoughReplicas)
	}
	return r, nil
}

// writtenBatch is the result of appendUnderLock.
type writtenBatch struct {
	info           commitlog.AppendInfo
	role           *role // at the end of the append
	watermarkMoved bool
	waitsForDisk   bool // the batch was not on the disk, which may have held the high watermark back
}

// appendUnderLock appends while the leader epoch cannot change.
func (p *Partition) appendUnderLock(b record.Batch, req AppendRequest) (writtenBatch, error) {
	p.roleState.logMu.RLock()
	defer p.roleState.logMu.RUnlock()
	r, err := p.roleState.roleForAppend(req)
	if err != nil {
		return writtenBatch{}, err
	}
	if req.Origin == record.Client {
		if err := p.roleState.checkWritable(r.log, b); err != nil {
			return writtenBatch{}, fmt.Errorf("append to %v: %w", p.tp, err)
		}
	}
	if b.IsTransactional() && b.HasProducerID() && req.Writer != ownMarkerWriter {
		if err := r.checkSettled(p.tp); err != nil {
			return writtenBatch{}, err
		}
	}
	// RetryExpected means that an earlier batch of this producer has failed, and will be sent again. If the log does not know the
	// producer yet, it would accept any sequence number, and b would overtake the earlier batch. So refuse b too.
	if req.RetryExpected && !r.log.Producers.Has(b.ProducerID()) {
		return writtenBatch{}, fmt.Errorf("append to %v: producer %d sent sequence number %d before the retry of an earlier batch: %w",
			p.tp, b.ProducerID(), b.BaseSequence(), kerr.OutOfOrderSequenceNumber)
	}
	info, err := req.write(r.log.WithPriority(commitlog.Ordinary), b, r.leaderEpoch)
	if err != nil && vfs.IsNoSpace(err) {
		// Important batches, such as transaction markers, have a higher priority, which lets them use the disk's reserved space.
		if priority := leaderPriority(r.log, b, req); priority != commitlog.Ordinary {
			info, err = req.write(r.log.WithPriority(priority), b, r.leaderEpoch)
		}
	}
	if err != nil {
		return writtenBatch{}, p.roleState.translateLogError(err)
	}
	if !r.leads() { // a broker whose disk hangs gives up its leadership without waiting for the lock
		return writtenBatch{}, fmt.Errorf("append to %v: other replicas lead since this broker's disk hung: %w",
			p.tp, kerr.NotLeaderForPartition)
	}
	if !info.Duplicate {
		r.followers.appended(info.FirstOffset) // notes that the followers with all earlier records were caught up until now
	}
	waitsForDisk := r.safeEnd() <= info.LastOffset // ask before the high watermark does, because a sync can end in between
	// current has the leader epoch of r. Its ISR can be newer, because a change of the ISR does not wait for logMu.
	current, watermarkMoved := p.Committer.advance()
	return writtenBatch{info: info, role: current, watermarkMoved: watermarkMoved, waitsForDisk: waitsForDisk}, nil
}

// write calls the log's method for this kind of request.
func (req *AppendRequest) write(log commitlog.Writer, b record.Batch, leaderEpoch int32) (commitlog.AppendInfo, error) {
	switch req.Writer {
	case version2MarkerWriter:
		return log.AppendVersion2Marker(b, leaderEpoch)
	case ownMarkerWriter:
		return log.AppendMarkerOf(req.openSince, b, leaderEpoch)
	case relayStateWriter, settlementWriter:
		return log.AppendOwn(b, leaderEpoch)
	}
	return log.WithHold(req.Hold).AppendAsLeader(b, leaderEpoch, req.Origin)
}
