package replica

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// repairs heals the damaged logs of this broker, one at a time. A replica keeps its role meanwhile, because it still stores new
// records. Package commitlog does the work, with batches from the other replicas (repair_donors.go).
type repairs struct {
	shared *shared
	damage *storage.Damage
	table  *table
	peers  Peers // nil without other brokers
	logger *slog.Logger

	wakeup chan struct{}
	failed map[protocol.TopicPartition]*failedRepair // only the method run uses it
	turn   *budget.Slots                             // a lock that is held during a repair; unlike with a mutex, a wait for it can be cancelled
}

// failedRepair says when a repair is tried again.
type failedRepair struct {
	pause   time.Duration
	retryAt time.Time
}

// repairBackoff begins short, because another replica often lacks only the latest high watermark.
var repairBackoff = backoff.Policy{First: 250 * time.Millisecond, Max: 15 * time.Second}

// run repairs logs until ctx ends. stepDowns wakes it after damage was found.
func (r *repairs) run(ctx context.Context) {
	for {
		var retry <-chan time.Time
		if next, isPending := r.round(ctx); isPending {
			retry = time.After(time.Until(next))
		}
		select {
		case <-ctx.Done():
			return
		case <-r.wakeup:
		case <-retry:
		}
	}
}

// round tries the repairs that are due. If some have failed, it returns when the next one is due.
func (r *repairs) round(ctx context.Context) (next time.Time, isPending bool) {
	damaged := r.damage.Partitions()
	slices.SortFunc(damaged, protocol.TopicPartition.Compare)
	maps.DeleteFunc(r.failed, func(tp protocol.TopicPartition, _ *failedRepair) bool {
		_, found := slices.BinarySearchFunc(damaged, tp, protocol.TopicPartition.Compare)
		return !found
	})
	for _, tp := range damaged {
		failure := r.failed[tp]
		if failure == nil || !time.Now().Before(failure.retryAt) {
			failure = r.try(ctx, tp, failure)
		}
		if failure != nil && (!isPending || failure.retryAt.Before(next)) {
			next = failure.retryAt
			isPending = true
		}
	}
	return next, isPending
}

// try repairs a log, and returns nil if that has succeeded. last is its previous failure, or nil.
func (r *repairs) try(ctx context.Context, tp protocol.TopicPartition, last *failedRepair) *failedRepair {
	err := r.repair(ctx, tp, commitlog.RepairOptions{})
	if err == nil {
		delete(r.failed, tp)
		return nil
	}
	if last == nil {
		last = new(failedRepair)
		r.failed[tp] = last
	}
	wasBrief := last.pause < repairBackoff.Max
	last.pause = repairBackoff.Next(last.pause)
	last.retryAt = time.Now().Add(last.pause)
	if lasts := wasBrief && last.pause == repairBackoff.Max; lasts && !errors.Is(err, commitlog.ErrUnrepairable) {
		r.logger.Warn("cannot repair a damaged log yet; it will be tried again", "partition", tp.String(), "err", err)
	}
	return last
}

// repair tries to end the damage of a log. It completes the options with the other replicas, and with pauses for producers.
func (r *repairs) repair(ctx context.Context, tp protocol.TopicPartition, options commitlog.RepairOptions) error {
	p := r.table.get(tp)
	if p == nil { // the controller has not named the other replicas yet
		return notLeaderError(tp)
	}
	current := p.roleState.Load()
	if err := current.checkReplica(tp, NoEpoch); err != nil {
		return err
	}
	if err := p.roleState.checkDisk(current.log); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil { // Acquire would take a free turn even after ctx has ended
		return err
	}
	if err := r.turn.Acquire(ctx); err != nil {
		return err
	}
	defer r.turn.Release()
	var pacer pacing.Pacer
	options.Replicas = donors{partition: p, peers: r.peers}.offers(ctx)
	options.Pace = func(bytes int) { pacer.GiveWay(ctx, r.shared.producers, &pacing.Transfer, pacing.Work{Bytes: bytes}) }
	err := current.log.Repair(ctx, options)
	p.watchers.notify(allChanges, nil) // the last stable offset may have moved
	if err == nil && current.log.Damaged() {
		async.Signal(r.wakeup) // the repair has found more
	}
	return err
}
