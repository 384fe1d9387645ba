package deadletters

import (
	"crypto/sha256"
	"math"
)

type keyHash = [sha256.Size]byte

// keyHistory has what a partition of a compacted topic says about the keys of some letters.
type keyHistory struct {
	last   map[keyHash]lastOffsets
	unseen map[keyAt]bool // the records of letters that were not found so far
}

// lastOffsets are the offsets of the last records with a key, or −1.
type lastOffsets struct{ committed, undecided int64 }

type keyAt struct {
	key    keyHash
	offset int64
}

func newKeyHistory() *keyHistory {
	return &keyHistory{last: map[keyHash]lastOffsets{}, unseen: map[keyAt]bool{}}
}

// watch adds the record of a letter. All calls come before those of see.
func (h *keyHistory) watch(key []byte, offset int64) {
	sum := sha256.Sum256(key)
	h.last[sum], h.unseen[keyAt{sum, offset}] = lastOffsets{-1, -1}, true
}

// see notes a record of the partition. Letters of earlier records with its key get the given outcome.
func (h *keyHistory) see(key []byte, offset int64, outcome Outcome) {
	sum := sha256.Sum256(key)
	last, watched := h.last[sum]
	if !watched {
		return
	}
	switch outcome {
	case Superseded:
		last.committed = offset
	case Undecided:
		last.undecided = offset
	}
	h.last[sum] = last
	delete(h.unseen, keyAt{sum, offset})
}

// firstUnseen returns the lowest offset at which the record of a letter still has to be looked for.
func (h *keyHistory) firstUnseen() int64 {
	first := int64(math.MaxInt64)
	for at := range h.unseen {
		if h.last[at.key].committed < at.offset {
			first = min(first, at.offset)
		}
	}
	return first
}

// judge returns the outcome of a letter. If its record is gone, compaction may have removed it together with a
// later tombstone.
func (h *keyHistory) judge(key []byte, offset int64) Outcome {
	sum := sha256.Sum256(key)
	switch last := h.last[sum]; {
	case last.committed > offset || h.unseen[keyAt{sum, offset}]:
		return Superseded
	case last.undecided > offset:
		return Undecided
	}
	return Sent
}
