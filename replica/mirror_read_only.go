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

// A topic with the state fenced is read-only. Its log grows only by the markers of transactions that it has open.
// So another cluster can copy all of it.

// checkWritable returns an error if a mirror keeps a client's batch out. The caller holds logMu. The retry of a batch from
// before a fence passes: after an error, its producer could use the sequence numbers again.
func (s *roleState) checkWritable(log *commitlog.Log, b record.Batch) error {
	if log.MirrorState() == mirrorconfig.Fenced && !log.Producers.IsDuplicate(b) {
		return s.readOnlyError()
	}
	return s.checkCopyEnded(log)
}

func (s *roleState) readOnlyError() error {
	return apierror.New(kerr.PolicyViolation, "The topic '%s' is fenced, because it moves to another cluster. Write there.", s.tp.Topic)
}

// checkReadOnlyMarker refuses the marker of a transaction whose records were refused. Each retry of its producer would add one.
// A refusal is final, so it waits for an append that may still open the transaction, and for the commit of an earlier marker.
func (s *roleState) checkReadOnlyMarker(log *commitlog.Log, producerID int64) error {
	switch idle := s.isIdle(); {
	case log.Producers.TransactionStart(producerID) >= 0:
		return nil
	case !idle || log.HighWatermark() < log.EndOffset():
		return fmt.Errorf("%v has not committed all records from before its fence: %w", s.tp, kerr.NotEnoughReplicas)
	}
	return s.readOnlyError()
}

// isIdle reports whether all appends that had begun before the call have ended. It does not wait for a disk.
func (s *roleState) isIdle() bool {
	if !s.logMu.TryLock() {
		return false
	}
	s.logMu.Unlock()
	return true
}

// IsReadOnly reports whether this replica knows of its topic's fence, and no append from before it is under way.
func (r *Replicas) IsReadOnly(tp protocol.TopicPartition) bool {
	p := r.table.get(tp)
	if p == nil {
		return false
	}
	log := p.role.Load().log
	return log != nil && log.MirrorState() == mirrorconfig.Fenced && p.role.isIdle()
}
