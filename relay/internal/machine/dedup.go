package machine

import (
	"math"

	"github.com/gracchus-mq/gracchus/relay/header"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// dedup drops a ready record if another record with the same "id", the header relay.dedup.id, became ready within the topic's
// deduplication window.
//
// Only a ready record uses up its id. A record that is aborted, rolled back, cancelled or expired
// does not. The times come from the log and not from the clock, so a leader that lags behind drops
// exactly the same records.
type dedup struct {
	state   *state.State // its Window has the remembered ids with their times, in the order in which they were added
	journal *journal     // saves the changes of state in the log
	router  *router

	readMS     int64 // the append time of the last batch that the leader has read from the log
	duplicates int64 // the number of dropped records
}

// routeOrDrop routes a record unless it is a duplicate. readyMS is the time of the append that made the record ready.
func (d *dedup) routeOrDrop(m *message, h *header.Values, readyMS int64) {
	if h.DedupID != nil {
		// The search for the id has no end (math.MaxInt64): if the clock has gone back, an earlier record has a time after readyMS.
		if claimed := d.claimID(h.DedupID, readyMS, math.MaxInt64); !claimed {
			d.drop()
			return
		}
	}
	d.router.route(m, h.RoutingKey)
}

// routeOrDropTimer is like routeOrDrop, but for a timer: a record that has waited until dueMS. A leader that lags behind reads
// newer records before it acts on timers. So a remembered id is ignored if its time is more than one window after the timer
// became ready.
//
// For example, the window is 1 minute, the timer is due at 10:00, and a record with its id is appended at 10:05. A leader that
// catches up at 10:10 sees that record first, but must not drop the timer for it.
func (d *dedup) routeOrDropTimer(m *message, h *header.Values, dueMS int64) {
	readyMS := max(dueMS, m.appendMS)
	if h.DedupID != nil {
		if claimed := d.claimID(h.DedupID, readyMS, readyMS+d.router.settings.DedupWindowMS); !claimed {
			d.drop()
			return
		}
	}
	d.router.route(m, h.RoutingKey)
}

// claimID remembers an id with the time readyMS. It returns false instead if the id is already remembered with a time between one
// window before readyMS and searchEndMS.
func (d *dedup) claimID(id []byte, readyMS, searchEndMS int64) bool {
	windowMS := d.router.settings.DedupWindowMS
	if windowMS == 0 { // the setting was removed while the record was pending
		return true
	}
	hash := state.DedupIDOf(id)
	if d.state.Window.Has(hash, readyMS-windowMS, searchEndMS) {
		return false
	}
	d.state.Window.Add(hash, readyMS)
	return true
}

// drop counts a duplicate, and asks the state to save the read position. The next leader must not read the
// record again: the window may be shorter by then, and the record would pass.
func (d *dedup) drop() {
	d.duplicates++
	d.state.SavePosition()
}
