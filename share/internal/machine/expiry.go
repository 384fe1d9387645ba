package machine

// This file finishes the records that have expired. The state machine cannot read the log, so this takes three steps: Oldest
// names offsets, the caller looks up their timestamps, and ExpireRecords gets the result.

// Oldest returns the lowest offsets whose records wait for a delivery: their first one, or a retry. These records expire first.
func (m *Machine[F, A]) Oldest(in Input) Lookup {
	end, _ := m.prepareFetch(in) // the error is left to the next fetch
	if end == nothingToFetch {
		return Lookup{}
	}
	return Lookup{
		Candidates: m.queue.Oldest(end, in.Rules),
		Start:      m.queue.Start(),
		NewFrom:    m.queue.End(),
		LogEnd:     in.LogEnd,
		generation: m.generation,
	}
}

// ExpireRecords finishes the expired records. lookup is the result of Oldest, and found is what the log has at those offsets.
// Call Step afterwards, which starts the write of the changes.
func (m *Machine[F, A]) ExpireRecords(lookup *Lookup, found Found, in Input) {
	if !m.isCurrent(lookup.generation) || in.Rules.Paused { // the queue may have been dropped or loaded again since Oldest
		return
	}
	if in.Now >= m.lease.until {
		// The lease has ended, so first ask the share coordinator.
		m.startCheck(in.Now, leaseEnded)
		return
	}
	m.queue.ExpireRecords(found.Ranges, in.Rules, in.Now)
	// In an ordered queue, successors may have expired too. End them in the same write.
	m.queue.Keys().EndSuccessors(found.Ranges, found.Successors, in.Rules)
}
