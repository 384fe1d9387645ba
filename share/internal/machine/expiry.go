package machine

// Oldest is like Acquirable, but returns the records that would expire first. Look them up in the log, and
// pass those that have expired to ExpireRecords.
func (m *Machine[F, A]) Oldest(in Input) Acquirable {
	end, _ := m.acquirableEnd(in) // a fetch reports the error
	if end == 0 {
		return Acquirable{}
	}
	return Acquirable{
		Acquirable: m.queue.Oldest(end, in.Rules),
		Start:      m.queue.Start(),
		NewFrom:    m.queue.End(),
		LogEnd:     in.LogEnd,
		generation: m.generation,
	}
}

// ExpireRecords finishes the records that were found for a. If the lease has ended, it only renews that. Call Step afterwards.
func (m *Machine[F, A]) ExpireRecords(a *Acquirable, found Found, in Input) {
	switch {
	case !m.isCurrent(a.generation) || in.Rules.Paused:
	case in.Now >= m.lease.until:
		m.startCheck(in.Now, true)
	default:
		m.queue.ExpireRecords(found.Ranges, in.Rules, in.Now)
		m.queue.Keys().EndSuccessors(found.Ranges, found.Successors, in.Rules)
	}
}
