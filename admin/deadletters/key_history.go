package deadletters

import (
	"crypto/sha256"
	"math"
)

// A letter for a compacted target has one of these outcomes:
//
//   - Superseded: a later committed record has the same key, so the letter must not be sent.
//   - Undecided: a later record has the same key, but is in or behind an open transaction.
//   - Sent: the letter may be sent.

// keyHash stands for a record's key, which can be large.
type keyHash = [sha256.Size]byte

// keyHistory finds out whether resending a dead letter to a compacted topic would overwrite a newer value of its key. It
// covers one partition of that topic. Its methods are called in this order: [keyHistory.watch] with the original record of each
// letter, [keyHistory.see] with each record of the partition, and [keyHistory.judge] for each letter.
//
// The partition is scanned twice: first with read_committed, and then with read_uncommitted. Both scans call see.
type keyHistory struct {
	last   map[keyHash]lastOffsets
	unseen map[keyAt]bool // the original records that see has not found yet
}

// lastOffsets has the offsets of the last committed and the last undecided record with a key, or −1.
type lastOffsets struct{ committed, undecided int64 }

type keyAt struct {
	key    keyHash
	offset int64
}

func newKeyHistory() *keyHistory {
	return &keyHistory{last: map[keyHash]lastOffsets{}, unseen: map[keyAt]bool{}}
}

// watch registers the key and the offset of a letter's original record.
func (h *keyHistory) watch(key []byte, offset int64) {
	sum := sha256.Sum256(key)
	h.last[sum] = lastOffsets{-1, -1}
	h.unseen[keyAt{sum, offset}] = true
}

type recordState int

const (
	// stateCommitted is for the records of the first scan. Such a record counts as a newer value of its key.
	stateCommitted recordState = iota
	// stateUndecided is for the second scan's records in or behind an open transaction. They may yet become newer values.
	stateUndecided
	// stateMaybeAborted is for the second scan's other records. They only show that an original record still exists.
	stateMaybeAborted
)

func (h *keyHistory) see(key []byte, offset int64, state recordState) {
	sum := sha256.Sum256(key)
	last, watched := h.last[sum]
	if !watched {
		return
	}
	switch state {
	case stateCommitted:
		last.committed = offset
	case stateUndecided:
		last.undecided = offset
	}
	h.last[sum] = last
	delete(h.unseen, keyAt{sum, offset})
}

// firstUnseen returns the lowest offset of an original record that is neither found nor known to be superseded, or
// math.MaxInt64. A scan of the partition can skip the records before that offset.
func (h *keyHistory) firstUnseen() int64 {
	first := int64(math.MaxInt64)
	for at := range h.unseen {
		if h.last[at.key].committed < at.offset {
			first = min(first, at.offset)
		}
	}
	return first
}

// judge returns the outcome of a letter. If the original record is gone, a tombstone may have deleted the key, and compaction
// may have removed the tombstone too. So such a letter counts as Superseded.
func (h *keyHistory) judge(key []byte, offset int64) Outcome {
	sum := sha256.Sum256(key)
	last := h.last[sum]
	switch {
	case last.committed > offset:
		return Superseded
	case h.unseen[keyAt{sum, offset}]:
		return Superseded
	case last.undecided > offset:
		return Undecided
	}
	return Sent
}
