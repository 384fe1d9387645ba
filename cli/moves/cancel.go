package moves

import (
	"context"
	"fmt"

	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// Cancel cancels the running moves, so that their partitions return to the old replicas. Unless force is set, it keeps a move
// whose partition needs the new replicas to reach its minimum ISR.
func (v Mover) Cancel(ctx context.Context, force bool) (cancelled, kept []plan.Move, err error) {
	running, err := v.cluster.RunningMoves(ctx)
	if err != nil {
		return nil, nil, err
	}
	if len(running) == 0 {
		return nil, nil, nil
	}
	s, err := v.cluster.metadata(ctx, v.cluster.Client)
	if err != nil {
		return nil, nil, err
	}
	if err := v.cluster.ReadMinISR(ctx, s, topicsOf(running)); err != nil {
		return nil, nil, err
	}
	for _, m := range running {
		if p := s.partition(m.ID); p != nil && !force && needsNewReplicas(*p, m) {
			kept = append(kept, m)
		} else {
			cancelled = append(cancelled, m)
		}
	}
	if err := v.sendCancellations(ctx, cancelled); err != nil {
		return nil, nil, err
	}
	if err := v.awaitOnlyRunning(ctx, kept); err != nil {
		return nil, nil, err
	}
	v.awaitOldReplicas(ctx, cancelled)
	return cancelled, kept, nil
}

// needsNewReplicas reports whether cancelling a move would shrink the ISR below its minimum.
func needsNewReplicas(p plan.Partition, m plan.Move) bool {
	oldInSync := len(lists.Without(p.ISR, m.Added()))
	needed := max(min(p.MinISR, len(m.From)), 1) // the minimum ISR, but no more than the number of old replicas
	hasNewInSync := oldInSync < len(p.ISR)
	return hasNewInSync && oldInSync < needed
}

// sendCancellations cancels moves. If the controller refuses to cancel one, it goes on with the others, and returns the first refusal.
func (v Mover) sendCancellations(ctx context.Context, moves []plan.Move) (refusal error) {
	for some := range progress.Chunks(ctx, "cancelling moves", moves, movesPerRequest) {
		err := v.assignAtOnce(ctx, cancellations(some))
		if err != nil && !refused(err) {
			return err
		}
		if refusal == nil {
			refusal = err
		}
	}
	return refusal
}

// cancellations returns moves without replicas for the same partitions. The controller takes those as cancellations.
func cancellations(moves []plan.Move) []plan.Move {
	all := make([]plan.Move, len(moves))
	for i, m := range moves {
		all[i].ID = m.ID
	}
	return all
}

// awaitOnlyRunning waits until only the kept moves run.
func (v Mover) awaitOnlyRunning(ctx context.Context, kept []plan.Move) error {
	return v.cluster.retry(ctx, func() error {
		running, err := v.cluster.RunningMoves(ctx)
		if err != nil {
			return err
		}
		if len(running) > len(kept) {
			return fmt.Errorf("%d cancelled moves have not ended yet, for example because only a new replica is in sync: "+
				"wait for them with gracchus cluster resume", len(running)-len(kept))
		}
		return nil
	})
}

// awaitOldReplicas waits until all brokers show the old replicas, so that the next plan starts from them.
func (v Mover) awaitOldReplicas(ctx context.Context, cancelled []plan.Move) {
	back := make([]plan.Move, len(cancelled))
	for i, m := range cancelled {
		back[i].ID = m.ID
		back[i].To = m.From
	}
	_ = v.cluster.Confirm(ctx, back) // no error, because a move may have ended before it was cancelled
}
