package queue

import "slices"

// This file has the steps and invariants of the walk for offsets without a record, and for successors.

func (w *walk) isUnreadable(offset int64) bool {
	return w.unreadable.First <= offset && offset <= w.unreadable.Last
}

// readKeys returns the first run of a readable range.
func (w *walk) readKeys(r Range) KeyRun {
	run := KeyRun{Range: Range{r.First, r.First}, Skip: w.skipped[r.First]}
	for run.Last < r.Last && w.skipped[run.Last+1] == run.Skip {
		run.Last++
	}
	if !run.Skip {
		run.Hashes = w.keys[run.First : run.Last+1]
	}
	return run
}

// compact removes the records that have the key of a later one, whatever their states are.
func (w *walk) compact() {
	newest := w.Rand.Int64N(walkRecords)
	if newest >= w.logEnd || w.keys[newest] == 0 {
		return
	}
	for offset := range newest {
		if w.keys[offset] == w.keys[newest] && !w.isUnreadable(offset) {
			w.skipped[offset] = true
			w.compacted[offset] = true
		}
	}
}

// markRemoved tells the queue which of its records are gone. A write may end while the log is read.
func (w *walk) markRemoved() {
	ranges, _ := w.q.Keys().BlockingOffsets(Range{w.logStart, walkRecords - 1})
	var removed []Range
	for _, r := range ranges {
		for offset := r.First; offset <= r.Last; offset++ {
			if w.compacted[offset] {
				removed = appendOffset(removed, offset)
				w.marks[offset] = true
			}
		}
	}
	w.write()
	w.q.Keys().MarkRemoved(removed)
}

// findSuccessors looks up successors in the log. It misses a few, which a reader may do.
func (w *walk) findSuccessors(found []LogRange) (successors []LogRange) {
	for _, r := range w.q.Keys().Successors(found, &w.rules) {
		for offset := r.First; offset <= r.Last; offset++ {
			run := LogRange{Range: Range{offset, offset}, Skip: w.skipped[offset], Expired: w.expired[offset]}
			if run.Undeliverable() && w.Rand.IntN(20) > 0 {
				successors = append(successors, run)
			}
		}
	}
	return successors
}

// endSuccessors checks that no successor ends before an earlier record of its key that can still be delivered.
func (w *walk) endSuccessors(found, successors []LogRange) {
	if len(successors) == 0 {
		return
	}
	behind := w.q.Jobs(0, w.q.End(), walkRecords, func(s JobState) bool { return s == JobBehindKey })
	w.q.Keys().EndSuccessors(found, successors, &w.rules)
	alive := w.q.Jobs(0, w.q.End(), walkRecords, func(s JobState) bool { return s != JobDead })
	for _, job := range behind {
		if slices.Contains(alive, job) {
			continue
		}
		if !w.skipped[job.Offset] && !w.expired[job.Offset] {
			w.Fatalf("successor %d has ended without a reason", job.Offset)
		}
		for _, other := range alive {
			if other.Offset < job.Offset && w.knownKey(other.Offset) == w.knownKey(job.Offset) {
				w.Fatalf("successor %d has ended before %+v, which has its key", job.Offset, other)
			}
		}
	}
}

func (w *walk) knownKey(offset int64) uint64 {
	if w.isUnreadable(offset) {
		return unknownKey
	}
	return w.keys[offset]
}

// checkCountsForOrder fails if an ordered queue keeps an offset that it knows to have no record.
func (w *walk) checkCountsForOrder(job Job) {
	o := w.q.order
	if o == nil || w.isUnreadable(job.Offset) || len(o.awaitingKeys) > 0 && job.Offset >= o.awaitingKeys[0].First {
		return
	}
	if w.skipped[job.Offset] && !w.compacted[job.Offset] {
		w.Fatalf("%+v is a job, although it has never had a record", job)
	}
	isParked := !slices.ContainsFunc(w.q.spans, func(s span) bool { return s.first <= job.Offset && job.Offset <= s.last })
	if w.marks[job.Offset] && job.State == JobWaiting && isParked {
		w.Fatalf("%+v waits for a retry, although compaction has removed it", job)
	}
}

// checkKeyIndex compares the counters of the key index with its records. Each key must have exactly one first record.
func (w *walk) checkKeyIndex() {
	if w.q.order == nil {
		return
	}
	x := &w.q.order.index
	live, behind := 0, int64(0)
	seen := map[uint64]bool{}
	for _, r := range x.records {
		if r.isDone() {
			continue
		}
		if (r.state == firstOfKey) == seen[r.hash] {
			w.Fatalf("record %d has the state %d in %+v", r.offset, r.state, x.records)
		}
		seen[r.hash] = true
		live++
		if r.state == blocked {
			behind++
		}
	}
	if live != x.unfinishedCount || behind != x.blockedCount {
		w.Fatalf("the index counts %d records and %d behind their keys, but has %d and %d", x.unfinishedCount, x.blockedCount, live, behind)
	}
}
