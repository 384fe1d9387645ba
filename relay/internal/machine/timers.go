package machine

import (
	"github.com/gracchus-mq/gracchus/relay/header"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// Each pending record has a due time:
//
//   - A delayed record is passed on when it is due, unless its producer has cancelled it.
//   - When a half message is due without a decision, the relay writes a check. After the last check the message expires, and goes to
//     the failed topic.
//
// Each Step calls timers.begin, reads new records from the log, and calls timers.fire. Timers fire only at "ticks", the multiples of
// Limits.TickMS.

// clockCheckIntervalMS limits the sleep of a partition with timers, so that it notices a jump of the clock.
const clockCheckIntervalMS = 1000

// burstWaitTicks limits how long due timers wait in a burst. A burst is when more timers are due than one Step can handle.
const burstWaitTicks = 4

// timers acts on the records that are due.
//
// A commit, rollback or cancellation must win if it was acknowledged before the record's due time. The method begin therefore
// sets a "cutoff": a time and an offset. Everything that was acknowledged by that time lies below that offset. When the log has
// been read up to that offset, the method fire acts on the records that were due before that time.
type timers struct {
	limits      Limits
	state       *state.State
	journal     *journal
	payloads    *payloads
	router      *router
	dedup       *dedup
	wouldRefuse func(topic string, size int32) bool // reports whether a topic is unknown, or unlikely to take such a record
	backlog     func() int                          // returns the number of unwritten records whose targets have not failed
	// loadedEnd is the end of the log when the leadership began. The previous leader may have
	// acknowledged that much, although the high watermark here is still lower.
	loadedEnd int64

	hasCutoff    bool  // true until fire has handled all records that were due before cutoffMS
	cutoffMS     int64 // the start of a tick
	cutoffOffset int64
	// burstAtMS is when fire last reached the limit of one Step while timers were still due.
	burstAtMS int64
}

// begin sets the cutoff to the start of the current tick and the high watermark, unless an earlier cutoff is still in use.
func (t *timers) begin(nowMS, highWatermark int64) {
	if !t.hasCutoff {
		t.hasCutoff = true
		t.cutoffMS = nowMS - nowMS%t.limits.TickMS
		t.cutoffOffset = max(highWatermark, t.loadedEnd)
	}
}

// fire acts on the records that are due, until it has used up its budget of work for one Step. It asks for the next Step
// with e.wakeAt.
func (t *timers) fire(nowMS int64, e *Effects) error {
	if t.state.Position < t.cutoffOffset {
		return nil // an unread record may still commit or cancel one that is due
	}
	if t.mustWaitForTargets(nowMS) {
		e.wakeAt(t.burstAtMS + t.burstWaitMS())
		return nil
	}
	dueBeforeMS := min(t.cutoffMS, nowMS) // nowMS is the lower one only if the clock has gone back
	budget := t.limits.WorkBytes
	for {
		slot, r, hasRecord := t.state.Records.Next() // the record that is due first
		// Times are rounded down to whole ms. A record therefore waits until its due ms has passed,
		// so that it is never early.
		if !hasRecord || r.Due >= dueBeforeMS {
			t.hasCutoff = false
			if hasRecord {
				e.wakeAt(t.wakeTimeFor(r.Due, nowMS))
			}
			return nil
		}
		if budget <= 0 {
			t.burstAtMS = nowMS
			e.wakeAt(nowMS)
			return nil
		}
		missedBefore := t.payloads.missedBytes
		if err := t.act(slot, r, nowMS); err != nil {
			return err
		}
		budget -= t.cost(r.Size, t.payloads.missedBytes-missedBefore)
		if err := t.journal.saveIfFull(nowMS); err != nil {
			return err
		}
	}
}

// wakeTimeFor returns the first tick after a due time, but no time in the past or more than clockCheckIntervalMS ahead.
func (t *timers) wakeTimeFor(dueMS, nowMS int64) int64 {
	nextTick := (dueMS/t.limits.TickMS + 1) * t.limits.TickMS
	return min(max(nextTick, nowMS), nowMS+clockCheckIntervalMS)
}

// cost returns how much of a Step's budget a record of this size has used. missedBytes is what its cache miss has read from the log.
//
// Misses count, because too many of them would push the Step's own records out of the cache before they are forwarded. Half of their
// bytes is enough, because the cache holds at least four times the default budget.
func (t *timers) cost(size int32, missedBytes int) int {
	return t.router.cost(size) + missedBytes/2
}

// mustWaitForTargets reports whether a burst is queueing records faster than the targets take them. Their originals would then
// leave the cache before they are sent. The wait ends at the latest burstWaitMS after burstAtMS.
func (t *timers) mustWaitForTargets(nowMS int64) bool {
	// Each record can need a batch of its own in the cache. The cache begins to drop batches at generationBatches, so stay well
	// below.
	const maxBacklog = generationBatches / 4
	isInBurst := IsInPeriod(nowMS, t.burstAtMS, t.burstWaitMS())
	return isInBurst && t.backlog() > maxBacklog
}

func (t *timers) burstWaitMS() int64 { return burstWaitTicks * t.limits.TickMS }

// act handles one record that is due. The record is a delayed one, or a half message. A half message whose check is still being
// written, in the stage Checking, is never due.
func (t *timers) act(slot state.Slot, r state.Record, nowMS int64) error {
	var m message
	if err := t.payloads.read(r.Location, &m); err != nil {
		return err
	}
	records := &t.state.Records
	settings := t.router.settings
	switch {
	case r.Stage != state.Undecided: // a delayed record, or a half message that is committed
		h, _ := header.Parse(m.Record) // the headers were validated when the relay first read the record
		records.Remove(slot)
		t.dedup.routeOrDropTimer(&m, &h, r.Due)
	case r.Checks < settings.CheckMax: // a half message that gets another check
		r.Stage = state.Checking // once the check is in its topic, the record becomes Undecided again, with a new due time
		r.Checks++
		records.Update(slot, r)
		t.router.check(&m, r.Checks)
	case t.wouldRefuse(settings.FailedTopic, r.Size) || t.state.Receipts.Doubt.Exists():
		// The half message should expire, but the failed topic cannot take it now, or a target may still prove a lost commit.
		// It stays undecided, so a decision still counts.
		r.Due = nowMS + settings.Backoff(r.Checks)
		records.Update(slot, r)
	default:
		t.expire(slot, r, &m)
	}
	return nil
}

// expire sends a half message to the failed topic.
func (t *timers) expire(slot state.Slot, r state.Record, m *message) {
	t.state.Records.Remove(slot)
	t.state.History.Remember(r.ID, state.WasExpired) // so that a late decision is recognised
	t.router.fail(m, state.Expired, noTargetAtFault)
}
