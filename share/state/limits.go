package state

const (
	// maxBatches is the number of batches from which a state takes no new records, while a broker lacks
	// large states. maxLargeBatches is that number otherwise.
	maxBatches, maxLargeBatches = 40_000, 40_000_000
	// freeBatches is the number of batches that a state may have although the memory limit is reached.
	freeBatches = 16
	// smallBatches is the number of batches up to which a state is not full until the memory is nearly used up.
	smallBatches = 1024
)

// limits is what all state machines of a coordinator keep to.
type limits struct {
	updatesPerSnapshot int
	reserveBytes       int // the memory that is left when states become full
	largeStates        func() bool

	packedBatches int // a state with more batches is packed
	wholeBatches  int // a state with more batches has its snapshots in parts
	partBatches   int // in one part
	// A response can have the first pages of many states, but only a few of the further ones.
	firstPageBytes, pageBytes int
}

func limitsOf(cfg Config) *limits {
	l := &limits{
		updatesPerSnapshot: int(cfg.UpdatesPerSnapshot), reserveBytes: int(cfg.MemoryBytes / 4), largeStates: cfg.LargeStates,
		packedBatches: 8192, wholeBatches: 16_384, partBatches: 4096, firstPageBytes: 8 << 10, pageBytes: 1 << 20,
	}
	if l.largeStates == nil {
		l.largeStates = func() bool { return true }
	}
	return l
}

// fits reports whether a state with so many batches is below its largest size.
func (l *limits) fits(batches int) bool {
	return batches <= maxBatches || batches <= maxLargeBatches && l.largeStates()
}

// large reports whether the state is too large for a snapshot in one record.
func (m *machine) large() bool {
	return m.batches.count > m.limits.wholeBatches && (m.batches.count > maxBatches || m.limits.largeStates())
}

// full reports whether the leader should deliver no new records.
func (m *machine) full() bool {
	n, room := m.batches.count, m.room.Bytes
	return n > freeBatches && room < m.limits.reserveBytes/4 || n > smallBatches && room < m.limits.reserveBytes || !m.limits.fits(n+n/3)
}

// mayGrow reports whether there is room for a write. A state shrinks by writes that move its start offset or
// finish its records, so those need no room. They can split batches, but a guarded leader has these batches
// in its own memory, which has a limit too.
func (m *machine) mayGrow(r *Request) bool {
	after := m.batches.count + 2*len(r.Batches) // at most
	switch {
	case len(r.Batches) == 0, after <= freeBatches:
		return true
	case r.StartOffset > m.startOffset:
		return m.limits.fits(after/2) || m.drains(r)
	}
	return m.limits.fits(after) && 2*len(r.Batches)*batchBytes <= m.room.Bytes || m.drains(r)
}

// drains reports whether a guarded write has records below the end of the state.
func (m *machine) drains(r *Request) bool {
	end := m.batches.end()
	for _, b := range r.Batches {
		if b.First < end {
			return r.Guarded
		}
	}
	return false
}
