package remote

// Obsolete returns the segments that the leader can delete, in the order of their offsets.
func (t *Table) Obsolete(log Log, r Retention) []*Segment {
	t.mu.RLock()
	defer t.mu.RUnlock()
	var obsolete []*Segment
	for _, s := range t.ordered {
		unfinished := s.State == CopyStarted
		if s.State == DeleteStarted || isOutdated(s, log, r) || (unfinished && t.isRedundant(s, log)) {
			obsolete = append(obsolete, s)
		}
	}
	return obsolete
}

// isOutdated reports whether the log has left a segment behind, so that the segment can be deleted. The rule compares the segment's
// highest leader epoch with the log's first epoch, which is the epoch at the log start offset:
//
//   - Higher: the segment stays. Normally it simply lies after the log start offset. If it lies below, this broker could be an
//     outdated leader, whose successor has written the segment.
//   - Equal: the segment goes if it ends below the log start offset.
//   - Lower: the segment goes if it ends below the log start offset, or if its retention time is over.
//
// A lower epoch alone is no reason to delete. Suppose that the only replica has lost its disk, and the log has begun again at offset
// 0 with a higher epoch. The segments with lower epochs are then the only ones that have the lost records.
func isOutdated(s *Segment, log Log, r Retention) bool {
	if len(log.Epochs) == 0 {
		return false
	}
	newest := s.Epochs[len(s.Epochs)-1].Epoch
	first := log.Epochs[0].Epoch
	if newest > first {
		return false
	}
	if newest == first {
		return s.End < log.Start
	}
	return s.End < log.Start || r.isTooOld(s)
}

// isRedundant reports whether finished segments have all records of s, whose upload is unfinished. Another broker could be finishing s
// right now, after which the replicas delete their local segments. So s may be deleted only if other segments have its records.
func (t *Table) isRedundant(s *Segment, log Log) bool {
	// The other segments must have the offsets from firstNeeded to s.End. A reader finds a record by its leader epoch, so the offsets
	// for which s lists no epoch are not needed. Nor are those that this log has deleted.
	firstNeeded := s.firstOffsetWithEpoch()
	if logStartAppliesTo(s, log) {
		firstNeeded = max(firstNeeded, log.Start)
	}
	if firstNeeded > s.End { // all of s is below the log start offset; only isOutdated decides about such a segment
		return false
	}
	return t.firstMissing(s.lineage(), firstNeeded) > s.End
}

// logStartAppliesTo reports whether this log has deleted whatever s has below the log start offset. That is not so if those records
// have a newer epoch than the log's first one. Suppose that the log starts at offset 100 in epoch 5, and s has offset 90 in epoch 6.
// This broker could then be an outdated leader, whose successor has written offset 90 anew.
func logStartAppliesTo(s *Segment, log Log) bool {
	if len(log.Epochs) == 0 { // there is nothing to compare with
		return false
	}
	lastBelowStart := min(log.Start-1, s.End)
	epoch, _ := s.lineage().EpochAt(lastBelowStart) // −1 if s has no record below the log start offset
	return epoch <= log.Epochs[0].Epoch
}
