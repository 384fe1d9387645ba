package machine

// Effects is what the caller of Step must do.
type Effects struct {
	Sends       []Send       // batches of forwarded records to write to their targets; report each result to Sent
	Inspections []Inspection // report each result to Inspected
	Losses      []Loss       // record each, and call LossRecorded
	Repairs     []Repair     // the caller writes a log line for each
	// NeedProducerID asks for a call of SetProducerID. It stays true until then.
	NeedProducerID bool
	// Trim, if it is above 0, is the new log start offset. Sync the log, move its start, and call Trimmed.
	Trim int64
	// WakeMS is the time for the next Step, or 0 if only a change of the log or a result needs one.
	WakeMS int64
}

// wakeAt asks for a Step at this time at the latest.
func (e *Effects) wakeAt(ms int64) {
	if e.WakeMS == 0 || ms < e.WakeMS {
		e.WakeMS = ms
	}
}

// Step does a bounded amount of the relay's work. It queues each ready record for its target partitions, and builds batches from the
// queues. A batch is sent only when the relay's own log has committed a note of it, so that a new leader repeats the same batch.
func (m *Machine) Step(nowMS int64) (Effects, error) {
	var e Effects
	offsets, err := m.log.Offsets()
	if err != nil {
		return e, err
	}
	// Read the settings after the offsets. A record that was produced after a change of the settings then never meets the old ones.
	if err := m.refreshSettings(); err != nil {
		return e, err
	}
	m.cleaner.listSegments(nowMS)
	m.router.begin()
	cachedBefore := m.payloads.cache.bytes()
	if err := m.queueReadyRecords(offsets, nowMS, &e); err != nil {
		return e, err
	}
	if err := m.dedup.forget(offsets.End, nowMS, &e); err != nil {
		return e, err
	}
	if err := m.dispatcher.openBatches(nowMS, &e); err != nil {
		return e, err
	}
	if err := m.cleaner.work(nowMS, &e); err != nil {
		return e, err
	}
	if err := m.journal.saveAfterDelay(nowMS, &e); err != nil {
		return e, err
	}
	// Offsets fails if the leadership has ended. Its success therefore proves that the batches were
	// built from this leader's log.
	if offsets, err = m.log.Offsets(); err != nil {
		return e, err
	}
	m.dispatcher.release(offsets.Committed, nowMS, &e)
	m.cleaner.requestTrim(offsets, nowMS, &e)
	m.freeMemory(cachedBefore, nowMS, &e)
	return e, nil
}

// refreshSettings gives the router the topic's settings if they have changed.
func (m *Machine) refreshSettings() error {
	current, err := m.settings()
	if err != nil {
		return err
	}
	if current != m.router.settings {
		m.router.setSettings(current)
	}
	return nil
}

// queueReadyRecords reads new records, and fires the timers that are due. It pauses while the queues are long and memory is
// short.
func (m *Machine) queueReadyRecords(offsets Offsets, nowMS int64, e *Effects) error {
	const noCacheGrowth = 0 // this Step has read nothing yet
	exceeded := m.pressure(noCacheGrowth)
	// After lost steps, nothing is forwarded until the intake has caught up. A pause would then never end.
	if exceeded.Pending && m.state.Queues.RecordCount() >= manyQueued && !m.dispatcher.isCatchingUp(nowMS) {
		e.wakeAt(nowMS + clockCheckIntervalMS) // see then whether the pressure has ended
		return nil
	}
	// The unread records may cancel a timer. So timers fire only after intake has read up to the present high watermark.
	// intake reads only up to the last stable offset, so an open transaction delays the timers.
	m.timers.begin(nowMS, offsets.Committed)
	if err := m.intake.read(offsets.Stable, nowMS, e); err != nil {
		return err
	}
	return m.timers.fire(nowMS, e)
}

// freeMemory ends a Step. cachedBefore is the size that the cache of batches had when the Step began.
func (m *Machine) freeMemory(cachedBefore int, nowMS int64, e *Effects) {
	growth := int64(m.payloads.cache.bytes() - cachedBefore)
	// Shrink the cache if it holds a large batch with few records, or if the caches of the broker use too much memory.
	if m.payloads.cache.hasWastefulBatch || m.pressure(growth).Cached {
		m.payloads.cache.shrink(m.state.Position) // keeps at most the batch with the next offset to read
	}
	m.router.end()
	m.payloads.endStep(nowMS, e) // comes last, because it recycles buffers that this Step may have used
}
