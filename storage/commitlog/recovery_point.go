package commitlog

// This file keeps the synced offset and the recovery point in step with the log.
//
// It also updates checkedPosition: how many bytes at the start of the active segment a recovery would not have to check.

// SyncedOffset returns the offset below which every record survives a power loss.
func (f *Flusher) SyncedOffset() int64 { return f.syncedOffset.Load() }

// RecoveryPoint returns the offset from which the log is recovered after a crash. It never
// passes a segment whose indexes are not durable.
func (f *Flusher) RecoveryPoint() int64 { return f.recoveryPoint.Load() }

// advanceRecoveryPoint raises the recovery point as far as possible: to the synced offset, but
// not past the beginning of a sealed segment that is not durable, nor past the durable part of
// the active segment's indexes. It also sets f.sealedUnsynced, which says whether there is such a sealed segment. The caller holds mu.
func (f *Flusher) advanceRecoveryPoint() {
	point := f.syncedOffset.Load()
	sealedUnsynced := false
	for _, s := range f.segments.list() {
		if s.sealed && !s.synced {
			point = min(point, s.base)
			sealedUnsynced = true
			break
		}
	}
	// Sync leaves out the indexes of the active segment. Only Checkpoint syncs them, up to indexesDurableBelow.
	if s := f.segments.active(); !s.synced {
		point = min(point, max(s.base, f.indexesDurableBelow))
	}
	f.sealedUnsynced.Store(sealedUnsynced)
	f.recoveryPoint.Store(max(f.recoveryPoint.Load(), point))
}

// load sets the offsets of a log that was just loaded. After a clean stop all of it is durable.
// Otherwise it is durable below the stored recovery point.
func (f *Flusher) load(clean bool, recoveryPoint int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	durable := f.offsets.end.Load()
	if clean {
		f.checkedPosition = f.segments.active().size.Load()
	} else {
		durable = min(durable, recoveryPoint)
	}
	f.syncedOffset.Store(durable)
	f.recoveryPoint.Store(durable)
	f.advanceRecoveryPoint() // the point cannot rise here, but the call also sets sealedUnsynced
}

// rolled notes that the active segment is new, and the previous one is sealed. The caller holds mu.
func (f *Flusher) rolled() {
	f.sealedUnsynced.Store(true)
	f.checkedPosition = 0
}

// truncate notes that the log now ends at end, in a segment of this size. The caller holds mu.
func (f *Flusher) truncate(end, size int64) {
	lower(&f.recoveryPoint, end)
	lower(&f.syncedOffset, end)
	f.indexesDurableBelow = min(f.indexesDurableBelow, end)
	f.checkedPosition = min(f.checkedPosition, size)
}

// reset notes that the log is empty and ends at offset. The caller holds mu.
func (f *Flusher) reset(offset int64) {
	f.syncedOffset.Store(offset)    // an empty log has no record that could be lost
	lower(&f.recoveryPoint, offset) // raising it is left to the next sync
	f.indexesDurableBelow = offset
	f.checkedPosition = 0
}
