package coordinator

import (
	"fmt"
	"time"
)

// Usually compaction keeps a coordinator's topic small. This file deletes old records instead, by raising the log start offset.

// LogStart makes the Runtime delete the records that no state needs any more. It is for a topic
// that cannot be compacted, because one state consists of several records with the same key.
type LogStart[M any] struct {
	Interval time.Duration // the time between two calls of advanceLogStarts
	// OldestNeeded returns the offset of the first batch that a load needs to build the state. It
	// returns false if the log has no record of the state yet.
	OldestNeeded func(m M) (base int64, ok bool)
}

// advanceLogStarts moves the log start offset of each partition that is served to the oldest batch
// that one of its states needs.
func (r *Runtime[M, A]) advanceLogStarts(time.Time) {
	for _, p := range r.Partitions() {
		r.AdvanceLogStart(p)
	}
}

// AdvanceLogStart advances the log start offset of one partition at once, without waiting for
// LogStart.Interval.
func (r *Runtime[M, A]) AdvanceLogStart(p *Partition[M, A]) {
	start, ok := p.oldestNeeded(r.cfg.LogStart.OldestNeeded)
	if !ok {
		return
	}
	err := r.cfg.Log.DeleteRecords(p.Number, p.Epoch, start)
	if err != nil && !p.Resigned() {
		r.logger.Warn(fmt.Sprintf("cannot delete old records of %s", r.cfg.Topic), "partition", p.Number, "offset", start, "err", err)
	}
}

// oldestNeeded returns the offset below which the log can be deleted. It returns false if the
// partition is still loading or its leadership has ended, because some states may be missing then.
func (p *Partition[M, A]) oldestNeeded(neededBy func(M) (int64, bool)) (start int64, ok bool) {
	if p.Loading() {
		return 0, false
	}
	// A state learns the offset of its record only after the write has ended. Until then it cannot say that it needs the record.
	// So start at an offset below which all states have learned their offsets. Read that offset before listing the states, so that
	// it also protects the records of keys that are created during the loop.
	start = p.appender.reportedBelow()
	for _, e := range p.Entries() {
		if m := e.Lock(); !m.Dead() {
			if base, ok := neededBy(m); ok {
				start = min(start, base)
			}
		}
		e.Unlock()
	}
	return start, !p.Resigned()
}
