package failover

import (
	"context"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster/failover/internal/machine"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// A broker's metadata is "stale" if it names a leader that is probably about to be replaced. Each response to a probe says
// whether the responder's metadata is stale. A "round" is one probe to each neighbour.

// roundFindsStale waits for a round of probes, and reports whether this broker or a neighbour has stale metadata.
// Concurrent callers share the probes.
func (a *Agent) roundFindsStale(ctx context.Context) bool {
	began := a.now()
	a.mu.Lock()
	round := a.roundSince(began)
	for _, id := range round.pending {
		if p := a.probers[id]; p != nil {
			async.Signal(p.due) // makes the prober send its next probe at once
		}
	}
	a.mu.Unlock()

	for !a.running.Stopped() {
		if len(round.pending) == 0 {
			return round.neighbourIsStale || a.hasStaleMetadata(round.brokersInDoubt)
		}
		if async.Wait(ctx, round.changed) != nil {
			return false
		}
		a.mu.Lock()
		round = a.roundSince(began)
		a.mu.Unlock()
	}
	return false
}

type roundProgress struct {
	pending          []zkmeta.MemberID // the neighbours that have not responded yet
	neighbourIsStale bool
	brokersInDoubt   []int32
	changed          chan struct{} // closed after the state machine's next input, such as the response to a probe
}

// roundSince returns the progress of the round that started at began. The caller holds a.mu.
func (a *Agent) roundSince(began machine.Time) roundProgress {
	now := a.now()
	round := roundProgress{brokersInDoubt: a.machine.InDoubt(now)}
	round.pending, round.neighbourIsStale = a.machine.Round(now, began)
	if a.changed == nil {
		a.changed = make(chan struct{})
	}
	round.changed = a.changed
	return round
}

// hasStaleMetadata reports whether this broker's metadata names a broker in doubt as the leader of a partition that another
// replica could take over.
func (a *Agent) hasStaleMetadata(brokersInDoubt []int32) bool {
	return slices.ContainsFunc(brokersInDoubt, a.cfg.View.Snapshot().HasMovableLeadership)
}
