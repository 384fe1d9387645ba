package machine

import (
	"bytes"

	"github.com/gracchus-mq/gracchus/relay/header"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// This file decides what happens to a record that a producer has written to a relay topic:
//
//   - An ordinary record is routed to its target topics at once.
//   - A half message or a timer becomes a pending record of the state.
//   - A decision commits, rolls back or cancels a pending record (intake_decisions.go).
//   - A record that cannot be handled goes to the relay's failed topic (router.fail).

// apply applies one record to the state. batchBytes is the decompressed size of the record's batch.
func (in *intake) apply(next *incoming, batchBytes int, nowMS int64) error {
	m := &next.message
	h := &next.headers
	idHash := next.id // the state knows a record by the hash of its relay.id header, h.ID
	settings := in.router.settings
	if !next.valid {
		in.router.fail(m, state.Invalid, noTargetAtFault)
		return nil
	}
	if h.Action.IsDecision() {
		return in.decide(m, h.Action, idHash, nowMS)
	}
	if h.ID != nil {
		if _, holder, taken := in.state.Records.Find(idHash); taken {
			return in.refuseTaken(next, holder.Location)
		}
	}
	// r is what the state keeps if the record has to wait. A record that is ready at once is passed on, and leaves no entry.
	r := state.Record{
		Source:   m.sourceOffset,
		Location: m.location,
		Size:     m.size(),
		ID:       idHash,
		Stage:    state.Waiting,
		Due:      h.Due(m.appendMS, settings),
	}
	switch {
	case h.Action == header.Half:
		r.Stage = state.Undecided
		r.Due = m.appendMS + settings.Backoff(0) // the time of the first check, if no decision has come by then
	case in.isReady(r.Due, m, m.appendMS, nowMS):
		in.dedup.routeOrDrop(m, h, m.appendMS)
		return nil
	}
	slot := in.state.Records.Add(r)
	in.planMove(m, slot, batchBytes) // a record of a large batch is written again, so that it is cheap to read later
	return nil
}

// refuseTaken handles a record whose relay.id is already used by the pending record at the offset location. It
// drops a duplicate of that record, and sends any other record to the failed topic.
func (in *intake) refuseTaken(next *incoming, location int64) error {
	if next.headers.DedupID != nil {
		var holder message
		if err := in.payloads.read(location, &holder); err != nil {
			return err
		}
		in.budget -= len(holder.encoded)
		if isDuplicateOf(&next.headers, &holder) {
			in.dedup.drop()
			return nil
		}
	}
	in.router.fail(&next.message, state.DuplicateID, noTargetAtFault)
	return nil
}

// isDuplicateOf reports whether a new record, whose headers are h, repeats a pending record with the same relay.id. It must also
// have the same deduplication id, and the same action: for example, both wait for a commit.
func isDuplicateOf(h *header.Values, pending *message) bool {
	pendingHeaders, _ := header.Parse(pending.Record) // it was checked when the record became pending
	return bytes.Equal(pendingHeaders.DedupID, h.DedupID) && pendingHeaders.Action == h.Action
}

// isReady reports whether m can be passed on at once, or else must wait as a timer. readUntilMS is the append time of the last record
// that the relay has read.
//
// A record without a delay is ready. Any other record is ready only if its due time has passed already. That happens in two cases:
// apply gets a record whose header names a time in the past, or intake.commit gets a half message that was committed late.
func (in *intake) isReady(dueMS int64, m *message, readUntilMS, nowMS int64) bool {
	hasDelay := dueMS != m.appendMS
	if !hasDelay {
		return true
	}
	_, earliest, hasPending := in.state.Records.Next()
	isFirstInLine := !hasPending || dueMS < earliest.Due // a record that is due earlier, or at the same time, must go first
	isDue := dueMS < nowMS
	isTooLateToCancel := dueMS < readUntilMS // any cancel in the unread part of the log came after the due time
	return isDue && isTooLateToCancel && isFirstInLine
}
