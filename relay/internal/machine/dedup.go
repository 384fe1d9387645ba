package machine

import (
	"bytes"
	"math"

	"github.com/gracchus-mq/gracchus/relay/header"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

const (
	// idsPerStep is the number of ids that one Step forgets or renews at most. It is more than a Step adds.
	idsPerStep = 1 << 16
	// clockSkewMS is more than the clocks of two leaders differ.
	clockSkewMS = 60_000
)

// dedup drops a ready record if another one with its relay.dedup.id became ready within the window.
//
// Only a ready record uses its id, so one that is aborted, rolled back, cancelled or expired does not. The times
// come from the log, and not from the clock. So a leader that is late drops no more and no fewer records.
type dedup struct {
	state   *state.State
	journal *journal
	router  *router

	readMS     int64 // the append time of the last batch that intake has read
	duplicates int64
}

// pass routes a record that an append at appendMS has made ready, unless it is a duplicate. An id with a later
// time counts, because the clock may have gone back.
func (d *dedup) pass(m *message, h *header.Values, appendMS int64) {
	if h.DedupID == nil || d.isFirst(h.DedupID, appendMS, math.MaxInt64) {
		d.router.route(m, h.RoutingKey)
	}
}

// passTimer routes a timer, unless it is a duplicate. A late leader reads newer records before it acts on timers,
// so an id with a much later time does not count.
func (d *dedup) passTimer(m *message, h *header.Values, dueMS int64) {
	readyMS := max(dueMS, m.appendMS)
	if h.DedupID == nil || d.isFirst(h.DedupID, readyMS, readyMS+d.router.settings.DedupWindowMS) {
		d.router.route(m, h.RoutingKey)
	}
}

// isFirst adds an id to the window, or counts a duplicate.
func (d *dedup) isFirst(name []byte, readyMS, beforeMS int64) bool {
	window := d.router.settings.DedupWindowMS
	if window == 0 { // the setting was removed while the record was pending
		return true
	}
	id := state.DedupIDOf(name)
	if d.state.Window.Has(id, readyMS-window, beforeMS) {
		d.drop()
		return false
	}
	d.state.Window.Add(id, readyMS)
	return true
}

// repeats reports whether a record is a duplicate of a pending one that has the same relay.id, and counts it.
func (d *dedup) repeats(h *header.Values, pending *message) bool {
	first, _ := header.Parse(pending.Record) // it was checked when the record became pending
	if !bytes.Equal(first.DedupID, h.DedupID) || first.Action != h.Action {
		return false
	}
	d.drop()
	return true
}

// drop counts a duplicate. The next leader must not read it again, because the window may be shorter by then.
func (d *dedup) drop() {
	d.duplicates++
	d.state.SavePosition()
}

// forget frees the ids that no unread or overdue record can meet any more. The log ended at end at nowMS.
func (d *dedup) forget(end, nowMS int64, e *Effects) error {
	w, window := &d.state.Window, d.router.settings.DedupWindowMS
	if w.Len() == 0 {
		return nil
	}
	doneMS := nowMS
	hasRead := d.state.Position >= end
	if !hasRead {
		doneMS = min(doneMS, d.readMS)
	}
	if _, next, ok := d.state.Records.Next(); ok {
		doneMS = min(doneMS, next.Due)
	}
	if window == 0 {
		doneMS = math.MaxInt64
	}
	n := w.Forget(doneMS-window, idsPerStep)
	// After the clock has gone back, an id from the future would keep all later ones. Its window begins again.
	for ; hasRead && n < idsPerStep && w.Len() > 0 && w.Oldest() > nowMS+clockSkewMS; n++ {
		w.Renew(nowMS)
		if err := d.journal.saveIfFull(nowMS); err != nil {
			return err
		}
	}
	if n == idsPerStep {
		e.wakeAt(nowMS)
	} else if w.Len() > 0 {
		e.wakeAt(min(max(w.Oldest()+window, nowMS+maxSleepMS), nowMS+clockSkewMS))
	}
	return nil
}
