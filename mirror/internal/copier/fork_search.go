package copier

import (
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// forkSearch finds the fork of one log. The caller sends the requests, and passes the source's answers to stepBack and
// compareBatch.
//
// The search runs only for a log that was found to differ earlier, so it expects a fork. Only an equal last batch can show that
// this finding no longer holds.
//
// Phase one goes back from the end of the log by leader epochs, as a follower does before it truncates. Phase two compares the
// last batch before the fork with the source's, because equal epochs do not prove equal records.
type forkSearch struct {
	// Fork is the result. Its Offset begins at the log's end (End), and falls until both logs agree below it. The search may
	// also end with an Error, or with a Refusal, which says why a truncation cannot repair the log.
	mirrorstatus.Fork

	log         *commitlog.Log
	sourceEpoch int32        // the partition's current leader epoch in the source
	toCompare   record.Batch // the header of the batch before the fork, if phase two must compare it
}

// begin starts phase one at the end of the log.
func (s *forkSearch) begin(sourceEpoch int32) {
	s.Offset = s.End
	s.sourceEpoch = sourceEpoch
	s.lowerToEndOfEpoch(sourceEpoch) // the source cannot have records of an epoch above its current one
}

// stepBack is one step of phase one. theirs describes the source's log: where it starts, and where the epoch of the last local record
// before Offset ends in it. stepBack lowers Offset to that end. The phase is finished when Offset does not move.
func (s *forkSearch) stepBack(theirs source.Log) (finished bool) {
	if theirs.Err != nil {
		s.fail(theirs.Err)
		return true
	}
	before := s.Offset
	// The source answers with the requested epoch or, if it lacks that one, with the next lower one. -1 means that it has none.
	if theirs.Epoch >= 0 && theirs.EpochEnd >= 0 {
		s.Offset = min(s.Offset, theirs.EpochEnd)
		s.lowerToEndOfEpoch(theirs.Epoch)
	}
	if s.Offset < before {
		return false
	}
	s.finishPhaseOne(theirs)
	return true
}

// lowerToEndOfEpoch moves the fork back to the first record that has a higher leader epoch than this one.
func (s *forkSearch) lowerToEndOfEpoch(epoch int32) {
	if _, end := s.log.Metadata.EndOffsetForEpoch(epoch); end >= 0 {
		s.Offset = min(s.Offset, end)
	}
}

// finishPhaseOne settles the Offset, and checks whether the log can be truncated there. If the batch before the fork must still be
// compared with the source's, it sets s.toCompare.
func (s *forkSearch) finishPhaseOne(theirs source.Log) {
	ownStart := s.log.StartOffset()
	// If no record below the fork is in both logs, none can be verified. The whole log must then go, unless that is refused below.
	if s.Offset <= max(ownStart, theirs.Start) {
		s.Offset = ownStart
	}
	remaining, err := tailAt(s.log, s.Offset) // the last epoch and the last batch that a truncation would leave
	if err != nil {
		s.fail(err)
		return
	}
	emptiesLog := s.Offset == ownStart
	switch {
	case emptiesLog && theirs.Start < ownStart:
		// The real fork may lie before ownStart. The copy would resume at ownStart, and miss the source's records in between.
		s.Refusal = "both logs have no record in common, and the source's begins earlier"
	case s.Offset < s.log.LocalStartOffset():
		s.Refusal = "the fork is only in tiered storage"
	case s.mayConfuseTieredRecords():
		s.Refusal = "the source goes on in the leader epoch of records that may be in tiered storage"
	case emptiesLog: // no batch stays, so there is nothing to compare
	default:
		s.planComparison(remaining, theirs)
	}
}

// mayConfuseTieredRecords reports whether truncated records could later be read in place of the source's. Tiered storage identifies a
// record by its offset and leader epoch. Suppose that offset 100 of epoch 5 was uploaded and is then truncated. If the source is
// still in epoch 5, its record at offset 100 gets the same identity.
func (s *forkSearch) mayConfuseTieredRecords() bool {
	mayBeUploaded := s.log.Tier.Enabled() && s.Offset < sealedEnd(s.log)
	return mayBeUploaded && s.log.Metadata.EpochAt(s.Offset) == s.sourceEpoch
}

// planComparison chooses the batch for phase two: the last one that the truncation would leave. It refuses the truncation
// if neither the epochs nor that batch can show where the logs differ.
func (s *forkSearch) planComparison(remaining tail, theirs source.Log) {
	if _, err := resumeAt(remaining, theirs); err != nil { // a fetcher would find even the truncated log diverged
		s.refuseWithinEpoch()
		return
	}
	if !s.epochsShowFork() && remaining.last == nil { // the last batch is only in tiered storage, and cannot be compared
		s.refuseWithinEpoch()
		return
	}
	s.toCompare = remaining.last
}

// epochsShowFork reports whether phase one has lowered Offset.
func (s *forkSearch) epochsShowFork() bool { return s.Offset < s.End }

// compareBatch ends the search. theirs is the source's batch before the fork. The fork that the epochs have shown stays valid,
// unless compareBatch sets an Error or a Refusal.
func (s *forkSearch) compareBatch(theirs record.Batch, err error) {
	switch {
	case err != nil:
		s.fail(err)
	case theirs.BaseOffset() >= s.Offset && s.epochsShowFork():
		// The source has sent a later batch, because its compaction has removed the requested one. Rely on the epochs.
	case !isSameBatch(s.toCompare, theirs, s.log.Config().Compact):
		s.refuseWithinEpoch()
	case !s.epochsShowFork(): // the logs agree up to the end; the Error tells the operator that there is nothing to truncate
		s.Error = "the logs are equal again"
	}
}

// refuseWithinEpoch ends the search of a log that differs from the source's in a way that the epochs do not show.
func (s *forkSearch) refuseWithinEpoch() {
	s.Offset = -1
	s.Refusal = "the logs differ within one leader epoch, so the fork cannot be found"
}

func (s *forkSearch) fail(err error) { s.Error = err.Error() }
