package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// Read reads batches. A consumer gets the records below the high watermark or the last stable offset, and a follower gets those
// below the log end. A read that begins at this bound returns an empty range and no error. A follower's request also reports
// its progress, see FollowerState.
//
// Errors wrap kerr.NotLeaderForPartition, FencedLeaderEpoch, UnknownLeaderEpoch (also if the
// follower is not one of the replicas), OffsetOutOfRange, UnknownTopicOrPartition or
// KafkaStorageError. A follower below the local start offset gets OffsetMovedToTieredStorage,
// together with the high watermark and the log start offset.
func (p *Partition) Read(req ReadRequest) (ReadResult, error) {
	r := p.roleState.Load()
	if err := p.checkRead(r, &req); err != nil {
		return noReadResult, err
	}
	// Take the offsets before the read. Otherwise later appends would make a follower look as
	// if it had not caught up.
	log := r.log
	result := ReadResult{
		HighWatermark:    log.HighWatermark(),
		LastStableOffset: log.LastStableOffset(),
		LogStart:         log.StartOffset(),
		LogEnd:           log.EndOffset(),
		Diverging:        noDivergence,
		Preferred:        NoReplica,
	}
	if req.HidesLastGap {
		result.LastStableOffset = log.TrimBlanks(result.LastStableOffset)
		result.HighWatermark = log.TrimBlanks(result.HighWatermark)
	}
	if req.Rack != "" && !req.fromFollower() {
		result.Preferred = p.tracker.nearest(r, &req)
		if result.Preferred != NoReplica {
			return result, nil
		}
	}
	if req.LastFetchedEpoch != NoEpoch {
		diverging, err := p.compareHistories(r, req, result.LogStart)
		if err != nil {
			return noReadResult, err
		}
		if diverging != noDivergence {
			result.Diverging = diverging
			return result, nil
		}
	}
	if req.fromFollower() {
		return p.readForFollower(r, &req, result)
	}
	if req.ReplicaID == logend.AnyReplica && !req.ReadCommitted && !req.WithoutGaps {
		return p.readForRepair(log, &req, result) // another replica fetches batches to repair its damaged log
	}
	return p.readForConsumer(log, &req, result)
}

// checkRead returns an error if the role r cannot serve a read.
func (p *Partition) checkRead(r *role, req *ReadRequest) error {
	if err := r.checkReadEpoch(p.tp, req); err != nil {
		return err
	}
	if r.log.Tier.EndUnknown() { // the log is new, and does not know yet where the partition's records in tiered storage end
		return unknownEndError(p.tp)
	}
	if req.Offset > r.log.EndOffset() && p.mayLackCommitted(r) {
		return notLeaderError(p.tp) // OFFSET_OUT_OF_RANGE would make a consumer reset its offset, and skip or repeat records
	}
	if req.fromFollower() && !slices.Contains(r.replicas, req.ReplicaID) {
		reason := kerr.UnknownLeaderEpoch      // a reassignment may have added the follower, and this broker may not know that yet
		if req.CurrentLeaderEpoch == NoEpoch { // an error about epochs does not suit a request without one
			reason = kerr.NotLeaderForPartition
		}
		return fmt.Errorf("%v: broker %d is not one of the replicas %v: %w", p.tp, req.ReplicaID, r.replicas, reason)
	}
	return nil
}

// mayLackCommitted reports whether the role r does not lead, and its log may have lost records or still needs its gap. Consumers
// fetch from a replica whose election is pending, because the metadata names it as the leader.
func (p *Partition) mayLackCommitted(r *role) bool {
	return r.pendingElection != nil || !r.leads() && p.shared.doubts.of(r.log) != replicastatus.NoDoubt
}

// checkReadEpoch checks the request's leader epoch, and that this broker leads if the request needs the leader.
func (r *role) checkReadEpoch(tp protocol.TopicPartition, req *ReadRequest) error {
	if req.fromFollower() {
		return r.checkLeader(tp, req.CurrentLeaderEpoch)
	}
	needLeader := !req.FollowerAllowed
	return r.checkConsumer(tp, needLeader, req.CurrentLeaderEpoch)
}

// compareHistories returns where the requester's log diverges from this one, or noDivergence. The requester's last
// record below req.Offset has the epoch LastFetchedEpoch. The logs diverge if this log lacks that epoch, or if the epoch ends
// before req.Offset here.
func (p *Partition) compareHistories(r *role, req ReadRequest, logStart int64) (Divergence, error) {
	epoch, end := r.endOfEpoch(req.LastFetchedEpoch)
	if !req.fromFollower() {
		epoch, end = p.EpochEndForClient(req.LastFetchedEpoch, epoch, end)
	}
	if epoch < 0 || end < 0 {
		return Divergence{}, fmt.Errorf("%v: the end offset of epoch %d is unknown: %w", p.tp, req.LastFetchedEpoch, kerr.OffsetOutOfRange)
	}
	if req.Offset < logStart {
		return Divergence{}, fmt.Errorf("read of %v at offset %d, but the log starts at %d: %w",
			p.tp, req.Offset, logStart, kerr.OffsetOutOfRange)
	}
	if epoch < req.LastFetchedEpoch || end < req.Offset {
		// The requester will truncate its log, so a damaged list of epochs must not decide.
		return Divergence{epoch, end}, p.roleState.translateLogError(r.log.Checker().VerifyEpochs(end))
	}
	return noDivergence, nil
}

// readForFollower records a follower's position and reads its batches. result has the log's offsets so far.
func (p *Partition) readForFollower(r *role, req *ReadRequest, result ReadResult) (ReadResult, error) {
	log := r.log
	// A fetch is read when it arrives (Follower.New), and again after it has waited for records. Only on arrival does it prove the
	// follower's position. Record that position, unless it lies outside of the local log.
	if req.Follower.New && isBetween(req.Offset, log.LocalStartOffset(), result.LogEnd) {
		if err := p.tracker.followerFetched(r, req, result.LogEnd); err != nil {
			return noReadResult, err
		}
		// The follower's own fetch may have advanced the high watermark.
		result.HighWatermark = log.HighWatermark()
		result.LastStableOffset = log.LastStableOffset()
	}
	result.End = result.LogEnd
	// A follower from which consumers read needs each new high watermark at once, because they can read only up to it.
	result.AwaitsHighWatermark = r.followers.servesConsumers(req.ReplicaID)
	// An abandoned fetch that arrived late may have overwritten the recorded position. A follower that gets records corrects that
	// with its next fetch. An idle one does not, so tell the caller.
	if !req.Follower.New && req.Offset == result.LogEnd {
		result.PositionDiffers = r.followers.differs(req.ReplicaID, req.Follower.LogStart, req.Offset)
	}
	hasRecords := req.Offset >= result.LogStart && req.Offset < result.LogEnd
	if hasRecords && p.tracker.holdsBack(r, req.ReplicaID) { // the replication throttle is exceeded
		result.Throttled = true
		return result, nil
	}
	var err error
	result.Range, err = log.Reader.Read(req.Offset, req.MaxBytes, result.End, req.MinOne) // every batch, even an empty one
	if err != nil {
		return p.handleFailedRead(log, req, result, err)
	}
	return result, nil
}

func isBetween(offset, low, high int64) bool { return low <= offset && offset <= high }

// readForConsumer reads a consumer's batches. result has the log's offsets so far.
func (p *Partition) readForConsumer(log *commitlog.Log, req *ReadRequest, result ReadResult) (ReadResult, error) {
	result.End = result.HighWatermark
	if req.ReadCommitted {
		result.End = result.LastStableOffset
		result.Aborted = []commitlog.AbortedTxn{}
	}
	// ReadRecords skips leading batches that compaction has emptied, at which some clients would get stuck.
	var err error
	if req.WithoutGaps {
		var atLastGap bool
		result.Range, atLastGap, err = log.Reader.ReadWithoutGaps(req.Offset, req.MaxBytes, result.End, req.MinOne)
		if atLastGap {
			result.End = req.Offset
		}
	} else {
		result.Range, err = log.Reader.ReadRecords(req.Offset, req.MaxBytes, result.End, req.MinOne)
	}
	if err == nil && result.Range.Len > 0 && req.ReadCommitted {
		var aborted []commitlog.AbortedTxn
		aborted, err = log.Reader.AbortedTransactions(req.Offset, log.Reader.UpperBound(result.Range))
		result.Aborted = append(result.Aborted, aborted...)
	}
	if err != nil {
		return p.handleFailedRead(log, req, result, err)
	}
	return result, nil
}

// handleFailedRead returns the result of Read after the local log has returned err.
func (p *Partition) handleFailedRead(log *commitlog.Log, req *ReadRequest, result ReadResult, err error) (ReadResult, error) {
	result.Range.Release()
	if errors.Is(err, commitlog.ErrRemote) { // only tiered storage has the offset
		return p.Tiered(log).completeRead(req, result)
	}
	if req.Offset > result.LogEnd {
		if waitErr := p.CheckPastEnd(log, req.Offset); waitErr != nil && !req.fromFollower() {
			return noReadResult, waitErr
		}
		err = fmt.Errorf("%w: %w", ErrPastEnd, err)
	}
	return noReadResult, p.readError(err)
}

// ErrPastEnd is part of the error of a read that begins after the end of the log.
var ErrPastEnd = errors.New("the offset is past the end of the log")

// readError returns the error of a read that has failed, and counts it.
func (p *Partition) readError(err error) error {
	err = p.roleState.translateLogError(err)
	if isFailure(err) {
		p.traffic.byKind[failedFetchRequests].Inc()
	}
	return err
}

// Continues reports whether the log has more records after batches, and below the offset end. That can
// happen even if the read had room for more, because Read returns records of one segment only.
func (p *Partition) Continues(batches commitlog.Range, end int64) bool {
	log, err := p.Log()
	return err == nil && log.Reader.UpperBound(batches) < end
}
