package commitlog

import "time"

// rollIfNeeded begins a new segment if the next append should not go into the active one; see shouldRoll. That append has
// n bytes, and the offsets from span.first to span.last. The caller holds mu.
func (a *appender) rollIfNeeded(n int, span batchRange) error {
	roll, err := a.shouldRoll(n, span)
	if err != nil {
		return a.status.fail("reading a segment", err)
	}
	if !roll {
		return nil
	}
	// The new segment begins at the end of the log, even if the first batch comes after a hole that compaction left in the leader's
	// log. So segments have no holes between them, and recovery can detect a missing one.
	base := a.offsets.end.Load()
	// The exception is a huge hole. A segment stores its offsets as 32-bit distances from its base, and the function fits checks that
	// range.
	if !fits(base, span.last) {
		base = span.first
	}
	return a.roll(base)
}

// shouldRoll applies Kafka's rules. A new segment is needed if the active one would exceed
// segment.bytes, is older than segment.ms, has a full index, or cannot store the offset.
func (a *appender) shouldRoll(n int, span batchRange) (bool, error) {
	cfg := a.cfg.Load()
	s := a.segments.active()
	size := s.size.Load()
	if !fits(s.base, span.last) {
		return true, nil
	}
	if size == 0 { // a new segment would be no better than this empty one
		return false, nil
	}
	if size > int64(cfg.SegmentBytes)-int64(n) {
		return true, nil
	}
	maxAge := cfg.SegmentMS
	if cfg.Compact {
		maxAge = min(maxAge, cfg.MaxCompactionLagMS) // compaction cannot clean the active segment
	}
	// A segment's age is measured with the timestamps of its records, if they have any.
	first, ok, err := s.firstTimestamp()
	if err != nil {
		return false, err
	}
	var age int64
	if hasTimestamps := ok && first >= 0; hasTimestamps {
		age = span.maxTimestamp - first
	} else {
		age = time.Since(s.created).Milliseconds()
	}
	if age > maxAge-s.jitterMS { // the random jitter keeps logs from all rolling at the same time
		return true, nil
	}
	if full, err := s.indexes().offsets.full(); err != nil || full {
		return full, err
	}
	return s.indexes().times.full()
}

// roll seals the active segment and begins a new one. The caller holds mu.
//
// roll syncs the directory before it creates the new segment. Otherwise a power loss could keep the new file and lose the old one,
// which would leave a hole in the log. The content of the old segment is normally synced later, by the next Sync. In two cases roll
// syncs it at once, because recovery after a crash would not notice its loss:
//
//   - The recovery point is already at the new base offset. Recovery begins there, and would not check the old segment.
//   - The topic is compacted. Holes between its segments are normal, so the lost end of a segment would look like such a hole.
//
// If the disk is full, the old segment stays the active one.
func (a *appender) roll(base int64) (err error) {
	old := a.segments.active()
	defer func() {
		if err != nil {
			old.sealed = false
		}
	}()
	if err := old.seal(); err != nil {
		return a.status.failUnlessFull("sealing a segment", err)
	}
	// As in Kafka, there is a snapshot of the producer state at the base of each segment. Tiered storage needs it.
	if err := a.producers.ensureSnapshotFile(base); err != nil {
		return a.status.failUnlessFull("writing a producer snapshot", err)
	}
	if a.cfg.Load().Compact || a.flusher.RecoveryPoint() >= base {
		const sealed = true
		if err := a.flusher.syncSegment(old, sealed); err != nil {
			return err
		}
	}
	if err := a.dir.syncOrFail(); err != nil {
		return err
	}
	const hasTxns = false // the new segment has no transaction index yet
	s := a.segments.newSegment(base, hasTxns)
	if err := s.create(a.cfg.Load()); err != nil {
		err = a.segments.undoCreate(s, err)
		return a.status.failUnlessFull("creating a segment", err)
	}
	a.dir.changed = true
	old.rolledMS.Store(s.created.UnixMilli())
	a.flusher.rolled()
	a.reader.tail.reset(s, base, 0)
	// Readers use the published list without a lock. Limiting its capacity makes append copy it.
	list := a.segments.list()
	a.segments.publish(append(list[:len(list):len(list)], s))
	return nil
}
