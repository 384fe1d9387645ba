package replica

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// Clients cannot write to a topic in two cases:
//
//   - The topic is a mirror's copy, and not in a drill.
//   - The topic is fenced. Its log then grows only by the markers of transactions that are still open. That lets the other
//     cluster copy all of it.

// checkWritable returns an error if a client's batch is refused, because the topic is fenced or is itself a mirror's copy. The
// caller holds logMu.
//
// A fenced topic still accepts the retry of a batch that it already has. An error would tell the producer that the batch was not
// written, and the producer could then use its sequence numbers for other records.
func (s *roleState) checkWritable(log *commitlog.Log, b record.Batch) error {
	if log.MirrorState() == mirrorconfig.Fenced && !log.Producers.IsDuplicate(b) {
		return s.fencedError()
	}
	return s.refuseIfCopying(log)
}

func (s *roleState) fencedError() error {
	return apierror.New(kerr.PolicyViolation, "The topic '%s' is fenced, because it moves to another cluster. Write there.", s.tp.Topic)
}

// refuseIfCopying returns an error while only a mirror may append.
func (s *roleState) refuseIfCopying(log *commitlog.Log) error {
	_, lacksTail := lostTail(log) // the log has lost its last records, and the mirror has not copied them again
	switch state := log.MirrorState(); {
	case state.IsCopy() && !state.TakesWrites(): // a copy takes writes only in a drill
		return apierror.New(kerr.PolicyViolation, "The topic '%s' follows another cluster through the mirror '%s'. "+
			"Write there, or switch with gracchus mirror promote.", s.tp.Topic, log.Config().Mirror)
	case s.mirroring.Load(), lacksTail: // the state allows writes already, but EndMirror has not run yet; this error makes clients retry
		return fmt.Errorf("%v is about to end its copy of another cluster: %w", s.tp, kerr.NotLeaderForPartition)
	}
	return nil
}

// checkMirrorAllowsDeletion returns an error if clients must not delete records, because the topic is a mirror's copy.
func (s *roleState) checkMirrorAllowsDeletion(log *commitlog.Log) error {
	if log.MirrorState() == mirrorconfig.Drill { // clients may write, but not delete
		return apierror.New(kerr.PolicyViolation, "The topic '%s' is in a drill of the mirror '%s', so it keeps all records.",
			s.tp.Topic, log.Config().Mirror)
	}
	return s.refuseIfCopying(log)
}

// IsReadOnly reports whether this replica knows that its topic is fenced, and no earlier append is still running.
func (r *Replicas) IsReadOnly(tp protocol.TopicPartition) bool {
	p := r.table.get(tp)
	if p == nil {
		return false
	}
	log := p.roleState.Load().log
	return log != nil && log.MirrorState() == mirrorconfig.Fenced && p.roleState.isIdle()
}

// isIdle reports whether all appends that had begun before the call have ended. Appends hold logMu shared, so the exclusive lock
// can be taken only if none is running. isIdle only tries that lock, because an append may wait long for the disk.
func (s *roleState) isIdle() bool {
	if !s.logMu.TryLock() {
		return false
	}
	s.logMu.Unlock()
	return true
}
