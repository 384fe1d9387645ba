package coordinator

import "slices"

// resultReports tracks how far an appender (the writer of a partition) has reported its acknowledged batches to the state machines that
// wrote them, so that no record is deleted too early. The appender's mutex guards it.
type resultReports struct {
	// running has the base offsets of the batches that are being reported, oldest first. There can be several, because the
	// next batch does not wait for a report.
	running []int64
	// newestBase is the base offset of the newest acknowledged batch. Before the first batch, it is the log end offset at the load.
	newestBase int64
}

func (r *resultReports) begin(base int64) {
	r.running = append(r.running, base)
	r.newestBase = base
}

func (r *resultReports) end(base int64) {
	r.running = slices.DeleteFunc(r.running, func(other int64) bool { return other == base })
}

// loaded is called when the records below end have been loaded, before the first write.
func (a *appender) loaded(end int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reports.newestBase = end
}

// reportedBelow returns an offset below which every acknowledged record has been reported to its
// state machine. The log start offset must not move beyond that offset: a state machine can only say
// that it still needs a record after it has learned the record's offset.
func (a *appender) reportedBelow() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.reports.running) > 0 {
		return a.reports.running[0]
	}
	return a.reports.newestBase // a safe bound: the appender does not keep the offset at which that batch ends
}
