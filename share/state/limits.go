package state

import "slices"

// This file limits the size of states. A state that nears its limit is "full": the leader is told to deliver no new records. At the
// limit, the coordinator refuses writes that only add new records (see mayGrow). It still accepts those that may finish records, so a
// state can exceed its limit. m.room says how much memory the coordinator has left.

const (
	// These are sizes of a state, counted in batches.

	// unpagedReadLimit bounds the response to a read that asks for no pages.
	unpagedReadLimit = 80_000
	// A state may reach guaranteedSize even if the memory is used up.
	guaranteedSize = 16
	// A state up to smallSize is not full until the memory is nearly used up.
	smallSize = 1024
)

// limits has the limits that all state machines of a coordinator share.
type limits struct {
	updatesPerSnapshot int
	reserveBytes       int // when less memory than this is left, states begin to count as full; see isFull
	maxBatches         int // the size limit

	packAbove      int // a state with more batches is kept in memory in a compact encoding
	splitAbove     int // a state with more batches has its snapshots written in several parts
	batchesPerPart int
	// A leader reads a long list of batches in pages. The first page is small, because one response can have the first pages of many
	// states. Later pages are larger, because a response has only a few of them.
	firstPageBytes, pageBytes int
}

func limitsOf(cfg Config) *limits {
	return &limits{
		updatesPerSnapshot: int(cfg.UpdatesPerSnapshot),
		reserveBytes:       int(cfg.MemoryBytes / 4),
		maxBatches:         40_000_000,
		packAbove:          8192,
		splitAbove:         16_384,
		batchesPerPart:     4096,
		firstPageBytes:     8 << 10,
		pageBytes:          1 << 20,
	}
}

// fits reports whether this many batches are within the size limit.
func (l *limits) fits(batches int) bool { return batches <= l.maxBatches }

// isLarge reports whether the state has too many batches for a snapshot in one record. It then needs a snapshot in parts.
func (m *machine) isLarge() bool { return m.batches.count > m.limits.splitAbove }

// isFull reports whether the leader should deliver no new records. As the memory runs out, the larger states become full first:
// those above smallSize when only reserveBytes are left, and those above guaranteedSize when only a quarter of that is left.
//
// A state is also full if it could not grow by a third within the size limit. That leaves room for the records already delivered.
func (m *machine) isFull() bool {
	n := m.batches.count
	switch {
	case n > guaranteedSize && m.room.Bytes < m.limits.reserveBytes/4:
		return true
	case n > smallSize && m.room.Bytes < m.limits.reserveBytes:
		return true
	}
	grownSize := n + n/3
	return !m.limits.fits(grownSize)
}

// mayGrow reports whether the coordinator accepts a write. An ordinary write must respect both the size limit and the free memory.
// Writes that finish (acknowledge or archive) records or move the start offset have looser rules, because a state can shrink only
// through them.
func (m *machine) mayGrow(r *Request) bool {
	mostAdded := 2 * len(r.Batches) // each new batch can split an existing one, and then adds two
	worstSize := m.batches.count + mostAdded
	if mostAdded == 0 || worstSize <= guaranteedSize {
		return true
	}
	var hasRoom bool
	if r.StartOffset > m.startOffset {
		// The write drops the batches below its start offset. Instead of counting them, assume that half of the state goes, and that
		// the write needs no more memory.
		sizeAfterDrop := worstSize / 2
		hasRoom = m.limits.fits(sizeAfterDrop)
	} else {
		hasRoom = m.limits.fits(worstSize) && mostAdded*batchBytes <= m.room.Bytes
	}
	return hasRoom || m.countsAsFinishing(r)
}

// countsAsFinishing reports whether a write is exempt from both limits, because it may finish records. A write counts as such if its
// leader runs Gracchus, and if it changes offsets that the state already covers, instead of only adding new records. The write can
// still enlarge the state by splitting batches. That is safe, because such a leader has the same batches in its own memory, which has a
// limit too.
func (m *machine) countsAsFinishing(r *Request) bool {
	leaderRunsGracchus := r.Guarded // only Gracchus sets this flag in its writes
	end := m.batches.end()
	touchesState := slices.ContainsFunc(r.Batches, func(b Batch) bool { return b.First < end })
	return leaderRunsGracchus && touchesState
}
