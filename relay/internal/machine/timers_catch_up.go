package machine

import (
	"github.com/gracchus-mq/gracchus/relay/header"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// A forwarded record in a target shows what became of its original, also if the log has lost that step. For example, it proves
// a lost commit. This file brings the pending records up to those facts.

// progress is what the forwarded records in one target say about an original.
type progress struct {
	wasReady, hasExpired bool
	checks               int
}

// progressIn returns the progress of each original in a finding, by the offset at which its producer appended it.
func progressIn(f *Finding) map[int64]progress {
	bySource := map[int64]progress{}
	for id := range f.offsets {
		if f.SinceMS == 0 && id.Kind != state.Check { // no steps are lost, so only a check can be missing in the state
			continue
		}
		p := bySource[id.source]
		switch id.Kind {
		case state.Routed, state.Unrouted, state.NoTarget, state.TooLarge, state.Refused:
			p.wasReady = true
		case state.Expired:
			p.hasExpired = true
		case state.Check:
			p.checks = max(p.checks, id.Check)
		}
		bySource[id.source] = p
	}
	return bySource
}

// catchUpWith changes the pending records that a target shows to have been forwarded. That also queues them for the target that has
// them already. The repair then takes them out of that queue.
func (t *timers) catchUpWith(f *Finding, nowMS int64) error {
	bySource := progressIn(f)
	if len(bySource) == 0 {
		return nil
	}
	for slot, r := range t.state.Records.From(0) {
		p, ok := bySource[r.Source]
		if !ok {
			continue
		}
		if err := t.catchUp(slot, r, p, nowMS); err != nil {
			return err
		}
		if err := t.journal.saveIfFull(nowMS); err != nil {
			return err
		}
	}
	return nil
}

func (t *timers) catchUp(slot state.Slot, r state.Record, p progress, nowMS int64) error {
	var m message
	if err := t.payloads.read(r.Location, &m); err != nil {
		return err
	}
	hasLaterCheck := r.Checks < p.checks || r.Checks == p.checks && r.Stage == state.Checking
	switch {
	case p.wasReady:
		if r.Stage.IsHalf() {
			t.state.History.Remember(r.ID, state.WasCommitted)
		}
		h, _ := header.Parse(m.Record) // the headers were validated when the relay first read the record
		t.state.Records.Remove(slot)
		t.dedup.routeOrDrop(&m, &h, nowMS)
	case p.hasExpired && r.Stage.IsHalf():
		t.expire(slot, r, &m)
	case hasLaterCheck && r.Stage.IsHalf():
		r.Stage = state.Undecided
		r.Checks = min(p.checks, max(r.Checks, t.router.settings.CheckMax))
		r.Due = nowMS + t.router.settings.Backoff(r.Checks)
		t.state.Records.Update(slot, r)
	}
	return nil
}
