package relay

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/growstack"
	"github.com/gracchus-mq/gracchus/relay/internal/machine"
)

// This file carries out each effect in a goroutine of its own. Only the goroutine of the partition's worker may use the state
// machine, so an effect returns an applyFunc, which that goroutine calls to pass the result on.

const producerIDBackoff = 100 * time.Millisecond

// startEffects begins the effects of a step.
func (r *runner) startEffects(ctx context.Context, e *machine.Effects) {
	for _, s := range e.Sends {
		r.background(ctx, func() applyFunc { return r.send(ctx, s) })
	}
	for _, in := range e.Inspections {
		r.background(ctx, func() applyFunc { return r.inspect(ctx, in) })
	}
	for _, loss := range e.Losses {
		r.background(ctx, func() applyFunc { return r.recordLoss(ctx, loss) })
	}
	for _, repair := range e.Repairs {
		r.logRepair(repair)
	}
	if e.NeedProducerID && !r.askingForID {
		r.askingForID = true
		r.background(ctx, func() applyFunc { return r.getProducerID(ctx) })
	}
	if start := e.Trim; start > 0 { // the new log start offset
		r.background(ctx, func() applyFunc { return r.trim(ctx, start) })
	}
}

// send writes a batch to its targets.
func (r *runner) send(ctx context.Context, s machine.Send) applyFunc {
	growstack.ForAppend() // grows the new goroutine's stack once, instead of several times during the append
	if len(s.Also) == 0 {
		result := r.w.relay.sender.sendToOne(ctx, s)
		return r.applierOf(result)
	}
	// The same batch goes to further targets, s.Also. If a send would have to wait for another broker, sendToAll calls
	// inOwnGoroutine for it, so that it does not delay the other targets.
	inOwnGoroutine := func(attempt func() machine.Result) {
		r.background(ctx, func() applyFunc { return r.applierOf(attempt()) })
	}
	results := r.w.relay.sender.sendToAll(ctx, s, inOwnGoroutine)
	return r.applierOf(results...)
}

// applierOf returns a function that reports the results of sends to the state machine.
func (r *runner) applierOf(results ...machine.Result) applyFunc {
	return func(nowMS int64) error {
		for _, result := range results {
			settings := r.w.settings.Load().settings // those that the worker has parsed last
			r.blockedLogger.logIfRefused(result, settings, nowMS)
			if err := r.machine.Sent(result, nowMS); err != nil {
				return err
			}
		}
		return nil
	}
}

// background calls the function work in a new goroutine. The function that it returns (apply) is then
// called in the worker's goroutine.
func (r *runner) background(ctx context.Context, work func() applyFunc) {
	r.goroutines.Go(func() {
		apply := work()
		select {
		case r.results <- apply:
		case <-ctx.Done():
		}
	})
}

// getProducerID gets the producer id with which records are forwarded. After a failure it pauses, and the next step asks again.
func (r *runner) getProducerID(ctx context.Context) applyFunc {
	id, err := r.w.relay.cfg.NextProducerID(ctx)
	if err != nil {
		r.w.logger.Debug("the relay has no producer id yet", "err", err)
		async.Sleep(ctx, producerIDBackoff)
	}
	return func(int64) error {
		r.askingForID = false
		if err == nil {
			r.machine.SetProducerID(id)
		}
		return nil
	}
}

// trim deletes the finished records below start.
func (r *runner) trim(ctx context.Context, start int64) applyFunc {
	err := r.w.leadership.MoveLogStart(start)
	_, leadershipErr := r.w.leadership.Log() // a failure is worth a warning only if this broker still leads
	if err != nil && leadershipErr == nil && ctx.Err() == nil {
		r.w.logger.Warn("cannot delete the finished records of a relay partition; it tries again", "err", err)
	}
	return func(nowMS int64) error {
		r.machine.Trimmed(err == nil, nowMS)
		return nil
	}
}
