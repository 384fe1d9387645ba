package remote

// AfterDeleted returns the offset after the last record that a leader has deleted from remote storage, or 0 if none was deleted.
// A lost log that is rebuilt from the objects in the store must start there, or it would make deleted records readable again.
//
// t.deleted has the highest deleted offset of each leader epoch. Records are deleted from the oldest on. So if records of a later
// epoch than the log's newest were deleted, the whole log is outdated, and the result is its end.
func (t *Table) AfterDeleted(l Lineage) (offset int64) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for i, e := range l.Epochs {
		if lastDeleted, found := t.deleted[e.Epoch]; found {
			// After an unclean election, the epoch may end earlier in this log than in the deleted segments. The log's later
			// offsets are then other records, which were not deleted.
			lastOfEpoch := l.lastOffsetOfEntry(i)
			offset = max(offset, min(lastDeleted, lastOfEpoch)+1)
		}
	}
	newestEpoch, _ := l.EpochAt(l.End - 1) // −1 for an empty log, so any deleted epoch is later
	for epoch := range t.deleted {
		if epoch > newestEpoch {
			return l.End
		}
	}
	return offset
}

// Highest returns the highest offset of any completely uploaded segment, even one that was deleted since. It returns −1 if there
// never was one.
func (t *Table) Highest() int64 {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.highest
}
