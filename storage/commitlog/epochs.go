package commitlog

import (
	"slices"
	"sort"
	"sync"
	"sync/atomic"
)

// epochStart is a leader epoch and its first offset.
type epochStart struct {
	epoch  int32
	offset int64
}

// epochs is the list of leader epochs of one log (KIP-101). With it a follower finds the offset
// where its log diverges from the leader's. Epochs and offsets both ascend.
//
// The methods in this file change the list only in memory. The method write stores it in the file leader-epoch-checkpoint.
//
// Concurrency: only the holder of the log's mu changes the list, so that holder may read entries without a further lock.
// Other readers take epochs.mu. An existing entry is never changed in place. epochs.mu is not held while the file is written,
// because requests read the epochs and must not wait for a disk that hangs.
type epochs struct {
	dir   *logDir
	dirty bool // the file does not have the entries yet; guarded by the log's mu

	mu      sync.RWMutex
	entries []epochStart
	// firstUnknown is one above the latest epoch, or 0. With it, an append can check its epoch without a lock.
	firstUnknown atomic.Int64
}

// latest returns the latest epoch and its first offset.
func (e *epochs) latest() (epochStart, bool) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	if len(e.entries) == 0 {
		return epochStart{-1, -1}, false
	}
	return e.entries[len(e.entries)-1], true
}

// all returns the entries. The caller needs no lock, and must not change them.
func (e *epochs) all() []epochStart {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return e.entries
}

// hasEpochOrLater reports whether the list has this epoch or a later one.
func (e *epochs) hasEpochOrLater(epoch int32) bool {
	return int64(epoch) < e.firstUnknown.Load()
}

// assign records that epoch begins at offset, unless the list has that epoch or a later one. It removes the entries that begin at
// offset or above, because those epochs have no records.
func (e *epochs) assign(epoch int32, offset int64) (changed bool) {
	if epoch < 0 || e.hasEpochOrLater(epoch) {
		return false
	}
	kept := slices.DeleteFunc(slices.Clone(e.entries), func(s epochStart) bool { return s.offset >= offset })
	e.replace(append(kept, epochStart{epoch, offset}))
	return true
}

// replace replaces the entries. The file does not have them yet.
func (e *epochs) replace(entries []epochStart) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.set(entries)
	e.dirty = true
}

// set sets the entries. The caller holds e.mu, or is the only user of e.
func (e *epochs) set(entries []epochStart) {
	e.entries = entries
	latest := int32(-1)
	if len(entries) > 0 {
		latest = entries[len(entries)-1].epoch
	}
	e.firstUnknown.Store(int64(latest) + 1)
}

// addUnsaved adds an epoch if it is later than all known ones. It is for building the list from the batches of a log. Unlike
// assign, it removes no entries, and does not set e.dirty: the caller decides whether the file must be written.
func (e *epochs) addUnsaved(epoch int32, offset int64) {
	if !e.hasEpochOrLater(epoch) {
		e.mu.Lock()
		e.set(append(e.entries, epochStart{epoch, offset}))
		e.mu.Unlock()
	}
}

// lowerLatest corrects the list while it is built from the batches. offset is the base offset of a batch, and nextEpoch is the epoch
// of the batch after it. Epochs ascend, so the epochs 1, 65, 2 show that the batch with 65 is damaged. The list then gets 2 for it.
func (e *epochs) lowerLatest(offset int64, nextEpoch int32) {
	latest, _ := e.latest()
	if latest.offset != offset || nextEpoch >= latest.epoch || nextEpoch < max(e.at(offset-1), 0) {
		return
	}
	e.mu.Lock()
	e.set(epochsBelow(e.entries, offset))
	e.mu.Unlock()
	e.addUnsaved(nextEpoch, offset)
}

// endOffset serves OffsetForLeaderEpoch. It returns the latest known epoch that is not above
// the requested one, and its end offset: the first offset of the next epoch, or logEnd for the
// latest one. It returns (−1, −1) if the requested epoch is above all known ones.
//
// If the requested epoch is below all known ones, the result is that epoch itself, and the first offset of the oldest known one.
func (e *epochs) endOffset(epoch int32, logEnd int64) (int32, int64) {
	e.mu.RLock()
	defer e.mu.RUnlock()
	n := len(e.entries)
	if n == 0 || epoch == -1 || epoch > e.entries[n-1].epoch {
		return -1, -1
	}
	i := sort.Search(n, func(i int) bool { return e.entries[i].epoch > epoch })
	switch i {
	case 0:
		return epoch, e.entries[0].offset
	case n:
		return e.entries[n-1].epoch, logEnd
	}
	return e.entries[i-1].epoch, e.entries[i].offset
}

// at returns the epoch of an offset, or −1 if it is unknown.
func (e *epochs) at(offset int64) int32 { return epochAt(e.all(), offset) }

func epochAt(entries []epochStart, offset int64) int32 {
	i := sort.Search(len(entries), func(i int) bool { return entries[i].offset > offset })
	if i == 0 {
		return -1
	}
	return entries[i-1].epoch
}

// dropFrom removes the epochs that begin at end or above, and reports whether there were any.
func (e *epochs) dropFrom(end int64) (changed bool) {
	kept := epochsBelow(e.entries, end)
	if len(kept) == len(e.entries) {
		return false
	}
	e.replace(kept)
	return true
}

// truncateStart makes the list begin at start. It reports whether anything changed. The file can
// be written later: after a crash, loading the log removes the entries before its start offset again.
func (e *epochs) truncateStart(start int64) (changed bool) {
	kept := epochsFrom(e.entries, start)
	if slices.Equal(kept, e.entries) {
		return false
	}
	e.replace(kept)
	return true
}

// epochsBelow returns the epochs that begin below end.
func epochsBelow(entries []epochStart, end int64) []epochStart {
	n := sort.Search(len(entries), func(i int) bool { return entries[i].offset >= end })
	return slices.Clip(entries[:n])
}

// epochsFrom returns the epochs of a log that begins at start. Of those that begin at start or below, only
// the latest stays, and it is moved to start. For example, with start 15, the epochs that begin at 0, 10 and 20 become two
// epochs that begin at 15 and 20.
func epochsFrom(entries []epochStart, start int64) []epochStart {
	i := sort.Search(len(entries), func(i int) bool { return entries[i].offset > start }) - 1
	if i < 0 {
		return entries // all epochs begin after start
	}
	if i == 0 && entries[0].offset == start {
		return entries // the list begins at start already
	}
	kept := slices.Clone(entries[i:])
	kept[0].offset = start
	return kept
}

func (e *epochs) clear() (changed bool) {
	if len(e.entries) == 0 {
		return false
	}
	e.replace(nil)
	return true
}
