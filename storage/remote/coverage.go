package remote

// This file finds out which offsets of a log are in finished segments. After an unclean election, some segments may have records
// that the log no longer has. These do not count. To tell them apart, each function takes the log's Lineage.

// FirstMissing returns the first offset at or after from that no finished segment has.
func (t *Table) FirstMissing(l Lineage, from int64) int64 {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.firstMissing(l, from)
}

func (t *Table) firstMissing(l Lineage, from int64) int64 {
	for {
		s, last := t.find(l, from)
		if s == nil {
			return from
		}
		from = last + 1
	}
}

// FirstPresent returns the first offset at or after from that a finished segment has, or the log end offset.
func (t *Table) FirstPresent(l Lineage, from int64) int64 {
	t.mu.RLock()
	defer t.mu.RUnlock()
	first := l.End
	for _, s := range t.ordered {
		if s.Start >= first {
			break
		}
		if s.State == CopyFinished && l.LastShared(s) >= from {
			// A segment lists no epochs for the offsets that were below the log start offset when it was uploaded. Such offsets
			// cannot be read, so they count as missing.
			first = min(first, max(from, s.firstOffsetWithEpoch()))
		}
	}
	return first
}

// Uploaded returns the last offset up to which the local segments are uploaded, or −1 if nothing was ever uploaded. It stops at missing
// offsets, so that the leader uploads them before any replica deletes them. The result is below localStart if that offset is not uploaded.
func (t *Table) Uploaded(l Lineage, localStart int64) int64 {
	t.mu.RLock()
	defer t.mu.RUnlock()
	lastPresent := t.firstMissing(l, localStart) - 1
	// If the first local offset is not uploaded, lastPresent is localStart−1, even if the remote segments end earlier or there are
	// none. So limit it to t.highest. Offsets below localStart are not checked.
	return min(lastPresent, t.highest)
}

// WasDeleted reports whether a leader has deleted the remote segment of this offset, or of a later one in its epoch.
func (t *Table) WasDeleted(l Lineage, offset int64) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	epoch, _ := l.EpochAt(offset)
	last, found := t.deleted[epoch] // the epoch's highest offset whose remote segment was deleted
	return found && offset <= last
}
