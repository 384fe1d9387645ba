package group

import (
	"context"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/share/state"
)

// This file runs the jobs of share groups. A job (shareJob) initializes, replaces or deletes the
// states of some partitions at the share coordinators. It runs in a goroutine, because it waits for
// other brokers. The group starts a job itself, or on an operator's request, such as a reset of offsets.

// run starts the job in a goroutine.
func (j *shareJob) run(c *Coordinator, e *groupEntry) {
	err := e.Partition.Go(func(ctx context.Context) { c.shares.work(ctx, e, j) })
	if err != nil { // no goroutine was started, because this broker no longer coordinates the group
		j.abandon()
	}
}

// abandon ends a job whose group has moved or is gone. If an operator waits for the job, it gets kerr.NotCoordinator.
func (j *shareJob) abandon() {
	if j.respondToOperator != nil {
		j.respondToOperator(errNotCoordinator)
	}
}

// operatorResponse gives an operator the result of a job that has ended.
type operatorResponse struct{ job *shareJob }

func (r operatorResponse) run(*Coordinator, *groupEntry) { r.job.respondToOperator(r.job.err) }

// fail is called by the journal if the records that the response waits for cannot be written. The operator then gets err.
func (r operatorResponse) fail(err error) { r.job.fail(err) }

// work sends the requests of a job, and passes the results to the group. ctx ends when this broker stops coordinating the group.
func (s *Shares) work(ctx context.Context, e *groupEntry, j *shareJob) {
	if ctx.Err() != nil || !j.belongsTo(e) {
		j.abandon()
		return
	}
	// Before a job starts, the group writes records about the change to its log. If that has failed, j.err is set. The job then
	// sends nothing, and only reports its failure to the group.
	if j.err == nil {
		if answered := s.send(ctx, e.Key, j); !answered {
			j.abandon()
			return
		}
	}
	j.passResultsToGroup(e)
}

// passResultsToGroup runs the step in which the group ends the job. j.owner is the shareMembership, the part of the group that
// began the job.
func (j *shareJob) passResultsToGroup(e *groupEntry) {
	var fx effects
	g, now := e.Begin()
	if g.dead {
		e.End(&fx)
		j.abandon()
		return
	}
	mustDeleteGroup := j.owner.endJob(now, j, &fx) // otherwise it arranges an operatorResponse, if an operator waits
	if mustDeleteGroup {
		g.erase(now, deletionResponse{j}, &fx) // only an operator's job deletes the group
	}
	e.End(&fx)
}

// belongsTo reports whether the entry still has the share group that began the job, and not a later group with the same id.
func (j *shareJob) belongsTo(e *groupEntry) bool {
	g := e.Lock()
	defer e.Unlock()
	current, isShare := g.membership.(*shareMembership)
	return !g.dead && isShare && current == j.owner
}

// send sends the requests of a job, and sets the errors of its partitions. It returns false if ctx
// ends first.
func (s *Shares) send(ctx context.Context, id string, j *shareJob) bool {
	errs, ok := awaitAll(ctx, len(j.partitions), func(i int, done func(error)) {
		p := &j.partitions[i]
		key := state.Key{Group: id, TopicID: p.TopicID, Partition: p.Partition}
		switch j.kind {
		case shareInitialize:
			s.states.Initialize(key, j.epoch, p.Offset, done)
		case shareReplace:
			s.states.Replace(key, j.epoch, p.Offset, done)
		case shareDelete:
			s.states.Delete(key, done)
		}
	})
	for i, err := range errs {
		j.partitions[i].Err = err
	}
	if !ok {
		// Another broker coordinates the group now. s.states retries failed requests. Withdraw them, so that they cannot change
		// a state that the new coordinator already uses.
		for _, p := range j.partitions {
			s.states.Withdraw(state.Key{Group: id, TopicID: p.TopicID, Partition: p.Partition})
		}
	}
	return ok
}

// awaitAll makes n asynchronous calls and returns their results. It returns false if ctx ends first.
func awaitAll[T any](ctx context.Context, n int, call func(i int, done func(T))) ([]T, bool) {
	if n == 0 {
		return nil, true
	}
	results := make([]T, n)
	allReturned := make(chan struct{})
	var returned atomic.Int64
	for i := 0; i < n && ctx.Err() == nil; i++ {
		call(i, func(result T) {
			results[i] = result
			if returned.Add(1) == int64(n) {
				close(allReturned)
			}
		})
	}
	if async.Wait(ctx, allReturned) != nil {
		return nil, false
	}
	return results, true
}
