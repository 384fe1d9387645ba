package relay

import (
	"context"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
	"github.com/gracchus-mq/gracchus/relay/internal/machine"
)

const (
	// linger is the minimum time from a small step to the next step. It lets records that arrive one by one share a read, a
	// control batch and a batch of forwarded records. The first record in an idle partition does not wait.
	linger = 2 * time.Millisecond
	// A step is small if it sends fewer than smallStepBytes, and leaves no work for the next step.
	smallStepBytes = 32 << 10
	// maxKeepMS keeps sums of times from overflowing.
	maxKeepMS = 366 * 24 * 3_600_000
)

// A runner drives the state machine of one relay partition, from its load until an error or the end of the leadership. Its loop
// is on the worker's goroutine. Each effect gets a goroutine of its own (see effects.go), so that a slow target or disk does not
// hold up the other effects. When an effect is done, it sends an applyFunc to the channel results, and the loop calls that function.
type runner struct {
	w       *worker // owns the partition during one leadership, and starts a new runner after an error
	machine *machine.Machine
	// reservation has the slots that this partition holds in the broker's semaphores for memory. The state machine takes a slot,
	// through Config.Reserve, before it handles compressed or large records. The runner releases the slots after each step.
	reservation reservation

	viewChanged   <-chan struct{} // closed if the view has changed since the state machine was last told so
	results       chan applyFunc
	goroutines    sync.WaitGroup // those that carry out effects
	askingForID   bool           // a request for a producer id is under way
	blockedLogger blockedLogger  // logs the targets that are "blocked", because the attempts to write to them fail
}

// applyFunc passes the result of an effect to the state machine. Only the worker's goroutine may call it.
type applyFunc func(nowMS int64) error

func newRunner(w *worker) *runner {
	return &runner{w: w, results: make(chan applyFunc, 64), blockedLogger: blockedLogger{logger: w.logger}}
}

func nowMS() int64 { return time.Now().UnixMilli() }

// loop returns when ctx ends, or with an error of the state machine.
func (r *runner) loop(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer r.goroutines.Wait()
	defer cancel()
	r.reservation = reservation{ctx: ctx, semaphores: r.w.relay.semaphores}
	defer r.reservation.release()
	if err := r.w.awaitRelease(ctx); err != nil {
		return err
	}
	r.w.markLog() // so that a later restore recognizes the log as a relay's
	if err := r.load(ctx); err != nil {
		return err
	}
	timer := time.NewTimer(time.Hour) // the duration does not matter, because each step stops or resets the timer
	defer timer.Stop()
	for ctx.Err() == nil {
		if err := r.step(ctx, timer); err != nil {
			return err
		}
		if err := r.wait(ctx, timer); err != nil {
			return err
		}
	}
	return r.machine.Save(nowMS()) // stores the state, so that the next leader does not send the last batches again
}

// step takes one step, starts its effects, and sets the timer for the next one. After a small step, it lingers.
func (r *runner) step(ctx context.Context, timer *time.Timer) error {
	began := time.Now()
	now := began.UnixMilli()
	r.noticeViewChange()
	e, err := r.machine.Step(now)
	if err != nil {
		return err
	}
	r.startEffects(ctx, &e)
	r.publishCounts()
	r.blockedLogger.update(r.machine, now)
	timer.Stop()
	if e.WakeMS != 0 { // the state machine wants its next step at this time
		timer.Reset(time.Until(time.UnixMilli(e.WakeMS)))
	}
	if isSmall(&e, now) {
		time.Sleep(linger - time.Since(began))
	}
	return nil
}

// noticeViewChange tells the state machine if the cluster's metadata has changed. A target with a new leader may take records
// again, or may have lost some.
func (r *runner) noticeViewChange() {
	select {
	case <-r.viewChanged:
		r.viewChanged = r.w.relay.cfg.View.Snapshot().Replaced()
		r.machine.TargetsChanged()
	default:
	}
}

// keepMS returns how long an original stays in the log after it is forwarded, in case the target loses it.
func (r *runner) keepMS() int64 {
	log, err := r.w.leadership.Log()
	if err != nil {
		return maxKeepMS
	}
	return min(log.Config().FileDeleteDelayMS, maxKeepMS)
}

// publishCounts shows the state machine's counts to other goroutines, and adds its memory to the usage of the whole broker. Then it
// releases the reserved slots. In this order, the memory is covered at all times: first by the slots, and then by that usage.
func (r *runner) publishCounts() {
	r.w.gauge.set(r.machine.Counts())
	r.reservation.release()
}

func isSmall(e *machine.Effects, nowMS int64) bool {
	bytes := 0
	for _, s := range e.Sends {
		bytes += len(s.Batch)
	}
	leavesWork := e.WakeMS != 0 && e.WakeMS <= nowMS // the state machine wants its next step at once
	return bytes < smallStepBytes && !leavesWork
}

// settings returns the topic's relay settings. The pointer is cached until the topic gets a new configuration. It fails if the
// leadership has ended or the topic is held.
func (r *runner) settings() (*relayconfig.Settings, error) {
	log, err := r.w.leadership.Log()
	if err != nil {
		return nil, err
	}
	cfg := log.Config()
	if relayconfig.IsHeld(cfg.Relay) {
		return nil, errHeld
	}
	return r.w.settingsOf(cfg)
}

// load rebuilds the state machine from the partition's log.
func (r *runner) load(ctx context.Context) (err error) {
	began := time.Now()
	r.viewChanged = r.w.relay.cfg.View.Snapshot().Replaced()
	log := partitionLog{
		leadership: r.w.leadership,
		appending:  r.w.gauge.countAsHandled, // so that the relay's own control records do not count as unread
		reserve:    r.reservation.reserve,
	}
	r.machine, err = machine.Load(ctx, machine.Config{
		Partition:  r.w.leadership.Partition().TopicPartition(),
		Settings:   r.settings,
		Log:        log,
		Reserve:    r.reservation.reserve,
		Partitions: r.w.relay.partitions,
		Leadership: r.w.relay.leadershipOf,
		Skipped:    r.w.skipped,
		KeepMS:     r.keepMS,
		Pressure:   r.w.relay.pressure,
	}, nowMS())
	if err != nil {
		return err
	}
	// lost is the number of records that were deleted from the log before they were passed on, or −1 if the stored state is gone too.
	lost := r.machine.Lost
	switch {
	case lost < 0:
		r.w.logger.Error("somebody has deleted the relay's state from the log; " +
			"the remaining records are passed on again, so targets can get duplicates")
	case lost > 0:
		r.w.logger.Error("somebody has deleted pending records from the log; they are not passed on", "count", lost)
	}
	r.publishCounts()
	counts := r.machine.Counts()
	r.w.logger.Info("loaded a relay partition",
		"pending", counts.Pending(), "dedup_ids", counts.DedupIDs, "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// wait waits for a reason to take the next step, and applies all results that have arrived.
func (r *runner) wait(ctx context.Context, timer *time.Timer) error {
	select {
	case <-ctx.Done():
	case <-timer.C:
	case <-r.viewChanged:
	case <-r.w.changed:
	case response := <-r.w.requests:
		response <- relaystatus.Partition{Blocked: r.machine.Blocked(), Next: r.machine.Next()}
	case apply := <-r.results:
		if err := apply(nowMS()); err != nil {
			return err
		}
	}
	for len(r.results) > 0 {
		apply := <-r.results
		if err := apply(nowMS()); err != nil {
			return err
		}
	}
	select { // drop a pending wake-up, because the next step sees all changes so far
	case <-r.w.changed:
	default:
	}
	return nil
}
