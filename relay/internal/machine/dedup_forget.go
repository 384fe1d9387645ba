package machine

import (
	"math"
)

// To drop duplicates, the relay remembers the header relay.dedup.id of each record that it passes on, with the time at which the record
// became ready for that. This file forgets the ids, oldest first, once they have left the topic's deduplication window.

const (
	// idsPerStep is the most ids that one Step of the relay's state machine forgets or renews. It is more than a Step can add,
	// so forgetting keeps up.
	idsPerStep = 1 << 16
	// clockSkewMS is an upper bound of the difference between the clocks of two leaders.
	clockSkewMS = 60_000
)

// forget removes the ids that are too old to match any record that is still unread or overdue. logEnd is the log end offset at
// nowMS. The time for the next call is requested through e.
func (d *dedup) forget(logEnd, nowMS int64, e *Effects) error {
	ids := &d.state.Window
	windowMS := d.router.settings.DedupWindowMS
	if ids.Len() == 0 {
		return nil
	}
	hasReadAll := d.state.Position >= logEnd
	// All records that became ready before handledUntilMS have been handled. Unread records and overdue timers hold it back.
	handledUntilMS := nowMS
	if !hasReadAll {
		handledUntilMS = min(handledUntilMS, d.readMS) // the append time of the last batch that was read
	}
	if _, next, ok := d.state.Records.Next(); ok { // the pending record that is due first
		handledUntilMS = min(handledUntilMS, next.Due)
	}
	forgetBeforeMS := handledUntilMS - windowMS
	if windowMS == 0 { // deduplication was switched off, so all ids can go
		forgetBeforeMS = math.MaxInt64
	}
	forgotten := ids.Forget(forgetBeforeMS, idsPerStep)
	renewed := 0
	if hasReadAll {
		var err error
		if renewed, err = d.renewFutureIDs(idsPerStep-forgotten, nowMS); err != nil {
			return err
		}
	}
	if forgotten+renewed == idsPerStep {
		e.wakeAt(nowMS) // more work may be left
	} else if ids.Len() > 0 {
		// Wake when the oldest id expires. But sleep at least clockCheckIntervalMS (one second), so as not to wake for
		// every id, and at most clockSkewMS, so as to notice a jump of the clock.
		wakeMS := max(ids.FirstTimeMS()+windowMS, nowMS+clockCheckIntervalMS)
		e.wakeAt(min(wakeMS, nowMS+clockSkewMS))
	}
	return nil
}

// renewFutureIDs repairs up to limit ids after the clock has gone back. Ids are forgotten in order, so an id with a future time would
// block all ids behind it. Such an id gets the current time, and moves to the end.
func (d *dedup) renewFutureIDs(limit int, nowMS int64) (count int, _ error) {
	ids := &d.state.Window
	for count < limit && ids.Len() > 0 && ids.FirstTimeMS() > nowMS+clockSkewMS {
		ids.RenewFirst(nowMS)
		if err := d.journal.saveIfFull(nowMS); err != nil {
			return count, err
		}
		count++
	}
	return count, nil
}
