package machine

// This file finishes the records of a share-partition that have exceeded their time to live. The state machine cannot read the
// log, so this takes three steps: Oldest names offsets, the caller looks up their timestamps, and ExpireRecords gets the result.

// Oldest returns the lowest offsets whose records wait for a delivery: their first one, or a retry. These records expire first.
func (m *Machine[F, A]) Oldest(in Input) Lookup {
	end, _ := m.prepareFetch(in) // the error is left to the next fetch
	if end == nothingToFetch {
		return Lookup{}
	}
	return Lookup{
		Candidates: m.queue.Oldest(end, in.Rules), // the offsets to look up
		Start:      m.queue.Start(),               // the records below it are done
		NewFrom:    m.queue.End(),                 // the records from here on were never delivered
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
		// The lease is the time for which this leader may assume that it has not been replaced. It has ended, so first ask the
		// share coordinator.
		m.startCheck(in.Now, leaseEnded)
		return
	}
	m.queue.ExpireRecords(found.Ranges, in.Rules, in.Now)
	// In a queue that is ordered by key, later records of the same keys (successors) may have expired too. End them in the same write.
	m.queue.Keys().EndSuccessors(found.Ranges, found.Successors, in.Rules)
}
