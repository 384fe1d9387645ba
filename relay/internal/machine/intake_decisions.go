package machine

import (
	"github.com/gracchus-mq/gracchus/relay/header"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// A producer decides about a pending record with another record, which names it in the header relay.id. A commit or a rollback applies
// to a half message, and a cancel to any pending record. A decision that cannot be applied goes to the relay's failed topic
// (router.fail).

// decide applies a commit, rollback or cancel.
func (in *intake) decide(decision *message, verb header.Verb, id state.ID, nowMS int64) error {
	slot, r, pending := in.state.Records.Find(id)
	// outcome has the earlier decisions about this id, as a set of bits. A rollback or a cancel removes its record. So if the
	// record is still pending, the only possible earlier decision is a commit.
	var outcome state.Outcome
	switch {
	case !pending:
		outcome = in.state.History.Outcome(id)
	case r.Stage == state.Committed:
		outcome = state.WasCommitted
	}
	isUndecided := pending && r.Stage.IsHalf() // IsHalf is false once the half message is committed
	switch {
	case pending && verb == header.Cancel:
		in.state.Records.Remove(slot)
		in.state.History.Remember(id, outcome|state.WasCancelled)
	case isUndecided && verb == header.Rollback:
		in.state.Records.Remove(slot)
		in.state.History.Remember(id, state.WasRolledBack)
	case isUndecided: // a commit
		return in.commit(slot, r, decision.appendMS, nowMS)
	case outcome&repeats[verb] != 0: // a repeated decision has no effect
	case outcome&contradicts[verb] != 0:
		in.router.fail(decision, state.Conflict, noTargetAtFault)
	default:
		in.router.fail(decision, state.UnknownID, noTargetAtFault)
	}
	return nil
}

// For each decision, these tables have the earlier outcomes that it repeats, and those that it
// contradicts.
var (
	repeats = [...]state.Outcome{
		header.Commit:   state.WasCommitted,
		header.Rollback: state.WasRolledBack,
		header.Cancel:   state.WasCancelled,
	}
	contradicts = [...]state.Outcome{
		header.Commit:   state.WasRolledBack | state.WasCancelled | state.WasExpired,
		header.Rollback: state.WasCommitted | state.WasExpired,
		header.Cancel:   0,
	}
)

// commit passes a half message on, or keeps it pending if it must still wait for its due time.
func (in *intake) commit(slot state.Slot, r state.Record, commitMS, nowMS int64) error {
	var m message
	if err := in.payloads.read(r.Location, &m); err != nil {
		return err
	}
	in.budget -= len(m.encoded)
	h, _ := header.Parse(m.Record) // it was checked when the record became pending
	in.state.History.Remember(r.ID, state.WasCommitted)
	r.Stage = state.Committed
	r.Due = h.Due(m.appendMS, in.router.settings)
	if in.isReady(r.Due, &m, commitMS, nowMS) {
		in.state.Records.Remove(slot)
		in.dedup.routeOrDrop(&m, &h, commitMS)
	} else {
		if h.DedupID != nil {
			// When the timer fires, dedup takes r.Due as the time at which the record became ready. It was not ready before its commit.
			r.Due = max(r.Due, commitMS)
		}
		in.state.Records.Update(slot, r)
	}
	return nil
}
