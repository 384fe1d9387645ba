package share

import (
	"slices"

	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// findSuccessors speeds up the skipping of undeliverable records in an ordered queue: those that have expired, or are no longer
// in the log. found is what a read has found at the offsets of lookup. If some records are undeliverable, findSuccessors looks
// up their successors, and adds those that are undeliverable too to found. The queue then finishes them all at once, instead of
// one record per key per read. The caller holds f.mu.
func (f *finder) findSuccessors(log *commitlog.Log, lookup *machine.Lookup, found *machine.Found, rules *queue.Rules) {
	if !rules.OrderByKey || !slices.ContainsFunc(found.Ranges, queue.LogRange.Undeliverable) {
		return
	}
	successorLookup := *lookup // the same bounds of the log, but other offsets
	successorLookup.Ranges = f.events.successorOffsets(lookup, found.Ranges)
	// The first deliverable record ends the search, because the records after it are rarely older, and so rarely expired. An
	// error is ignored: the successors are then finished one by one, and a fetch reports the error.
	_ = f.reader.eachRun(log, &successorLookup, rules, func(run queue.LogRange) bool {
		if run.Undeliverable() {
			found.Successors = append(found.Successors, run)
		}
		return run.Undeliverable()
	})
}

// eachRun splits the sorted offsets in lookup.Ranges into runs, and calls visit for each run until visit returns false.
func (rd *logReader) eachRun(log *commitlog.Log, lookup *machine.Lookup, rules *queue.Rules, visit func(queue.LogRange) bool) error {
	rd.begin(log, lookup, rules)
	defer rd.finish()
	for _, r := range lookup.Ranges {
		for r.First <= r.Last {
			wantedRecords := r.Len() // all of r: unlike a fetch, this scan has no limit of records
			// Move the reader to the first batch that ends at r.First or later. Stop if there is none.
			if _, ok, err := rd.seekNear(r.First, wantedRecords); err != nil || !ok {
				return err
			}
			run, err := rd.firstRun(r, wantedRecords)
			if err != nil {
				return err
			}
			goOn := visit(run)
			if !goOn {
				return nil
			}
			r.First = run.Last + 1
		}
	}
	return nil
}
