package machine

import "github.com/gracchus-mq/gracchus/share/internal/queue"

// An ordered queue must know the key of a record before it delivers it. The state machine does not read the log. It names an
// offset in a Lookup, and the caller reads the keys from there and calls AddKeys.

// KeysWanted lets the caller read keys in advance, outside of a fetch. The result has NeedsKeys and KeysFrom, and offers no records.
// It asks for keys until the queue knows those of about wantedKeys undelivered records. It also works while the queue is paused.
func (m *Machine[F, A]) KeysWanted(wantedKeys int64, in Input) Lookup {
	lookup := Lookup{LogEnd: in.LogEnd, generation: m.generation}
	if m.queue == nil || in.LogErr != nil || m.lacksMemory(in) {
		return lookup
	}
	m.followLogStart(in)
	from, ok := m.queue.Keys().NextKeyOffset(in.LogEnd)
	lookup.KeysFrom = from
	isAtPartialBatch := m.partialBatch == partialBatch{from, in.LogEnd}
	lookup.NeedsKeys = ok && !isAtPartialBatch && m.queue.ReadAhead() < wantedKeys
	return lookup
}

// AddKeys gives the queue the keys from the offset lookup.KeysFrom on. The list runs is empty if the log has no whole batch there.
// After the last call of AddKeys, call Step, which starts the work that has become due.
func (m *Machine[F, A]) AddKeys(lookup *Lookup, runs []queue.KeyRun, in Input) {
	switch {
	case len(runs) == 0:
		m.partialBatch = partialBatch{lookup.KeysFrom, lookup.LogEnd}
	case m.isCurrent(lookup.generation):
		m.queue.Keys().AddKeys(runs, in.Rules)
		m.setBytes(m.queue.Bytes()) // the next read must see the memory limit
	}
}
