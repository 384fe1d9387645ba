package relay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
	"github.com/gracchus-mq/gracchus/relay/internal/machine"
	"github.com/gracchus-mq/gracchus/replica"
)

var restartBackoff = backoff.Policy{First: 100 * time.Millisecond, Max: 30 * time.Second}

// worker runs one relay partition, for as long as this broker leads it. A run (see runner) does the real work: it loads the
// partition's state from the log, and goes on until an error occurs. After an error the worker pauses, and then begins a new run.
type worker struct {
	relay      *Relay
	leadership replica.Leadership
	logger     *slog.Logger

	ctx    context.Context
	cancel context.CancelFunc
	done   chan struct{}

	changed chan struct{} // signals that the log or the settings have changed
	// requests brings status queries to the worker's goroutine, which answers on the channel that it receives.
	requests chan chan<- relaystatus.Partition
	gauge    gauge                          // publishes the counts of the current run to other goroutines
	settings atomic.Pointer[parsedSettings] // the cache of settingsOf
	skipped  []machine.SkippedError         // damaged offsets that an operator has skipped; only the worker's goroutine uses it
}

// parsedSettings are the relay settings of one configuration of the topic.
type parsedSettings struct {
	from     *config.Topic
	settings *relayconfig.Settings
	err      error
}

func parseSettings(cfg *config.Topic) *parsedSettings {
	s, err := relayconfig.Parse(cfg.Relay)
	switch {
	case err != nil:
		err = fmt.Errorf("the topic's relay settings are invalid: %w", err)
	case s == nil:
		err = fmt.Errorf("the topic has lost the setting %s", relayconfig.Enable)
	}
	return &parsedSettings{from: cfg, settings: s, err: err}
}

func newWorker(r *Relay, leadership replica.Leadership) *worker {
	w := &worker{
		relay:      r,
		leadership: leadership,
		logger:     r.cfg.Logger.With("partition", leadership.Partition().TopicPartition().String()),
		done:       make(chan struct{}),
		changed:    make(chan struct{}, 1),
		requests:   make(chan chan<- relaystatus.Partition),
	}
	w.gauge.memory = &r.memory
	w.ctx, w.cancel = context.WithCancel(r.ctx)
	return w
}

// Changed implements replica.Watcher. The partition calls it after a change, such as a commit of new records. The arguments and
// the result serve watchers of many partitions, such as fetch sessions. A worker needs only to wake up.
func (w *worker) Changed(uint32, bool) func() {
	w.wake()
	return nil
}

func (w *worker) wake() {
	async.Signal(w.changed)
}

// settingsOf returns the parsed settings of a configuration. It parses again only if cfg is another object than at the last call.
// Any goroutine may call it.
func (w *worker) settingsOf(cfg *config.Topic) (*relayconfig.Settings, error) {
	parsed := w.settings.Load()
	if parsed == nil || parsed.from != cfg {
		parsed = parseSettings(cfg)
		w.settings.Store(parsed)
	}
	return parsed.settings, parsed.err
}

// serve is the worker's goroutine. After each error it begins a new run, until the leadership ends or the worker is canceled.
func (w *worker) serve() {
	defer close(w.done)
	defer w.cancel()
	const token = 0 // a watcher of several partitions tells them apart by tokens; a worker watches only one, so any value will do
	w.leadership.Partition().Watch(w, token, replica.Commits)
	defer w.leadership.Partition().Unwatch(w, token)
	for pause := restartBackoff.First; ; pause = restartBackoff.Next(pause) {
		began := time.Now()
		err := newRunner(w).loop(w.ctx)
		w.gauge.stop(err)                      // the run's counts no longer apply
		_, leadershipErr := w.leadership.Log() // fails after the end of the leadership
		if leadershipErr != nil || w.ctx.Err() != nil {
			return
		}
		// The run has needed records that an operator has skipped. The next run loads the state without them.
		if skipped, is := errors.AsType[machine.SkippedError](err); is && !slices.Contains(w.skipped, skipped) {
			w.skipped = append(w.skipped, skipped)
			continue
		}
		if time.Since(began) > restartBackoff.Max { // the run has worked for a while, so the back-off starts again
			pause = restartBackoff.First
		}
		w.logger.Error("the relay partition is paused; it accepts records, and passes none on", "retry_in", pause, "err", err)
		if async.Sleep(w.ctx, pause) != nil {
			return
		}
	}
}
