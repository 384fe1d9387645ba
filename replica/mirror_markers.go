package replica

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file decides which transaction markers a topic still takes after a mirror has made it read-only. The error matters: a
// coordinator gives a marker up after PolicyViolation, and repeats it after the others.
//
// A mirrored topic can have open transactions from the source cluster, and local ones that were written in this cluster. Their leader
// epochs tell them apart: copied batches keep the source's epochs, and the mirror raises the local epoch far above those.

// checkMarker returns an error if the partition must not take a marker from a coordinator of this cluster.
func (s *roleState) checkMarker(producerID int64) error {
	r := s.Load()
	if !r.leads() {
		return nil // the append will return the error
	}
	cfg := r.log.Config()
	if r.log.MirrorState() == mirrorconfig.Fenced { // the topic moves to another cluster
		return s.checkFencedMarker(r.log, producerID)
	}
	if readOnlyErr := s.refuseIfCopying(r.log); readOnlyErr != nil {
		return s.checkMirroredMarker(r, cfg, producerID, readOnlyErr)
	}
	return nil
}

// checkMirroredMarker is for a topic that refuses writes with readOnlyErr, because a mirror fills it. The topic still takes the marker
// of a local transaction, which would otherwise stay open for ever. There can be one if the mirroring has ended, and this broker has
// not heard of that yet.
func (s *roleState) checkMirroredMarker(r *role, cfg *config.Topic, producerID int64, readOnlyErr error) error {
	firstOffset := r.log.Producers.TransactionStart(producerID)
	topicIsOlderThanMirror := cfg.MirrorCreatedMS == 0
	switch {
	case firstOffset < 0: // the producer has no open transaction here
		return readOnlyErr
	case !r.isCopied(firstOffset): // a local transaction
		return nil
	case r.log.MirrorState() == mirrorconfig.Following && topicIsOlderThanMirror:
		return s.checkAmbiguousMarker(cfg)
	default: // a transaction from the source
		return readOnlyErr
	}
}

// checkAmbiguousMarker decides on the marker of a transaction that looks copied, in a topic that existed before its mirror. The
// transaction's low leader epoch proves nothing there: this cluster may have written it before the mirror raised the epoch.
//
// While the mirror runs, a marker from the source may still end the transaction. So the marker is refused, but with an error after
// which the coordinator tries again. If the mirror has stopped on a problem, the marker is accepted. An operator may then need to read
// this cluster's own records out of the topic, and an open transaction would hide them from read_committed consumers.
func (s *roleState) checkAmbiguousMarker(cfg *config.Topic) error {
	if mirrorHasStopped := cfg.MirrorStopped[s.tp.Partition] != ""; mirrorHasStopped {
		return nil
	}
	return fmt.Errorf("%v may get this marker from its source: %w", s.tp, kerr.NotLeaderForPartition)
}

// checkFencedMarker is for a topic that is read-only because it moves to another cluster. It accepts only the markers of open
// transactions. Otherwise each attempt of a producer whose records are refused would make the log grow by a marker.
func (s *roleState) checkFencedMarker(log *commitlog.Log, producerID int64) error {
	idle := s.isIdle() // first, so that the next check sees all earlier appends
	if log.Producers.TransactionStart(producerID) >= 0 {
		return nil
	}
	// The marker may yet be needed, so let the coordinator try again: a running append can open the transaction, and so can the
	// loss of an uncommitted marker in a change of leaders.
	if !idle || log.HighWatermark() < log.EndOffset() {
		return fmt.Errorf("%v has not committed all records from before its fence: %w", s.tp, kerr.NotEnoughReplicas)
	}
	return s.fencedError()
}
