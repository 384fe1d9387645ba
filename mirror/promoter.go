package mirror

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Two changes of a topic's state need all leaders, so the topic passes through an intermediate state:
//
//   - Stopping or DrillStarting: the leaders end their copy. Then the promoter lets the topic take writes.
//   - Discarding or DrillEnding: the leaders truncate the records that were written here. The promoter only triggers the
//     truncation. The operator's command waits for it, and then lets the topic follow the source again.

const (
	// scanInterval is the time between two scans of all topics in a small cluster. The time grows by another scanInterval for
	// each topicsPerInterval topics. A scan finds the changes whose notification was never written to ZooKeeper.
	scanInterval      = 30 * time.Second
	topicsPerInterval = 500
	parallelWrites    = 16
)

// promoterWaits are the pauses between the promoter's steps. They start again from the shortest when a topic changes.
var promoterWaits = backoff.Policy{First: 20 * time.Millisecond, Max: 500 * time.Millisecond}

// promoter completes the state changes of a mirror's topics. It promotes a stopping topic when all its leaders have ended
// their copy. For a discarding topic, it raises the leader epochs, which makes the leaders truncate their logs. It does nothing
// unless this broker is the controller.
type promoter struct {
	cfg    *Config
	mirror string
	logger *slog.Logger
	wake   chan struct{}

	mu      sync.Mutex
	changed map[string]bool // the topics that the next step checks

	// Only the goroutine of the method run uses these.
	scannedEpoch int32 // the controller epoch of the last scan, or noScan
	scannedAt    time.Time
	logLimit     loglimit.Limit
}

// noScan is no controller's epoch. As the value of scannedEpoch, it makes the next step scan all topics.
const noScan = 0

func newPromoter(cfg *Config, mirror string, logger *slog.Logger) *promoter {
	return &promoter{
		cfg:      cfg,
		mirror:   mirror,
		logger:   logger,
		wake:     make(chan struct{}, 1),
		changed:  map[string]bool{},
		logLimit: loglimit.Limit{Max: 1},
	}
}

// check makes the promoter look at a topic. It returns at once.
func (p *promoter) check(topic string) {
	p.add(topic)
	async.Signal(p.wake)
}

func (p *promoter) add(topic string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.changed[topic] = true
}

func (p *promoter) take() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer clear(p.changed)
	return slices.Collect(maps.Keys(p.changed))
}

func (p *promoter) run(ctx context.Context) {
	wait := promoterWaits.First
	for {
		select {
		case <-p.wake:
			wait = promoterWaits.First
		case <-time.After(wait):
			wait = promoterWaits.Next(wait)
		case <-ctx.Done():
			return
		}
		if err := p.step(ctx); err != nil && ctx.Err() == nil {
			if p.logLimit.Allow() {
				p.logger.Warn("cannot go on with the topics that are stopping or discarding; it will be tried again", "err", err)
			}
			p.scannedEpoch = noScan
			// A step can write notifications of changes, which wake the promoter. Without this pause, it would retry at once.
			_ = async.Sleep(ctx, promoterWaits.Max)
		}
	}
}

// step checks the topics that have changed, or all topics if a scan is due. A topic that is not ready is checked again in the
// next step.
func (p *promoter) step(ctx context.Context) (err error) {
	names := p.take()
	controllerEpoch, isController := p.cfg.Controller.Active()
	if !isController {
		return nil
	}
	scan := p.scanIsDue(controllerEpoch)
	if scan {
		p.scannedEpoch = controllerEpoch
		p.scannedAt = time.Now()
		names, err = p.cfg.ZooKeeper.Topics.List(ctx, nil) // nil: without a watch
		if err != nil {
			return err
		}
	}
	if len(names) == 0 {
		return nil
	}
	states, err := p.intermediateStates(ctx, names)
	if err != nil {
		return err
	}
	reports := p.cfg.askLeaders(ctx, slices.Collect(maps.Keys(states)))
	var writes errgroup.Group
	writes.SetLimit(parallelWrites)
	for name, state := range states {
		if topicReports := p.reportsIfAllReady(name, reports); topicReports != nil && state.IsStopping() {
			writes.Go(func() error { return p.promote(ctx, name, state, topicReports) })
			continue
		}
		p.add(name) // check it again in the next step
		if scan {   // the leaders may have missed the change of state, so notify them again
			writes.Go(func() error { return p.cfg.ZooKeeper.Configs.Notify(ctx, zkmeta.TopicConfig(name)) })
		}
	}
	raiseErr := p.triggerTruncations(ctx, reports)
	writeErr := writes.Wait()
	if raiseErr != nil {
		return raiseErr
	}
	return writeErr
}

func (p *promoter) scanIsDue(controllerEpoch int32) bool {
	interval := scanInterval * time.Duration(1+p.cfg.View.Snapshot().TopicCount()/topicsPerInterval)
	return controllerEpoch != p.scannedEpoch || time.Since(p.scannedAt) >= interval
}

// intermediateStates reads the settings of the topics. It returns the states of the mirror's topics that are stopping or discarding.
func (p *promoter) intermediateStates(ctx context.Context, names []string) (map[string]mirrorconfig.State, error) {
	byState, err := p.cfg.byState(ctx, names, p.mirror)
	if err != nil {
		return nil, err
	}
	states := map[string]mirrorconfig.State{}
	for state, topics := range byState {
		if state.IsStopping() || state.IsDiscarding() {
			for name := range topics {
				states[name] = state
			}
		}
	}
	return states, nil
}

// triggerTruncations raises the leader epochs of the discarding partitions whose leaders wait for that before they truncate.
func (p *promoter) triggerTruncations(ctx context.Context, reports leaderReports) error {
	epochs := map[protocol.TopicPartition]int32{}
	for tp, r := range reports {
		if r.AwaitsEpoch {
			epochs[tp] = r.LeaderEpoch + 1
		}
	}
	return p.cfg.Controller.RaiseLeaderEpochs(ctx, epochs)
}

// reportsIfAllReady returns the reports on a topic's partitions if all of them are ready, and otherwise nil. A partition is ready
// when its copy has ended, and all copied records are committed.
func (p *promoter) reportsIfAllReady(name string, reports leaderReports) (all []mirrorstatus.Partition) {
	t, exists := p.cfg.View.Snapshot().Topic(name)
	if !exists {
		return nil
	}
	for i := range t.Partitions {
		report := reports[protocol.TopicPartition{Topic: name, Partition: int32(i)}]
		if report.State != mirrorstatus.Ready {
			return nil
		}
		all = append(all, report)
	}
	return all
}

// promote lets a topic take writes. from is one of the stopping states. Besides the new state, the topic's settings get the
// offsets at which the copy has ended, and the partitions whose copy had failed before: they are diverged or stale.
func (p *promoter) promote(ctx context.Context, name string, from mirrorconfig.State, reports []mirrorstatus.Partition) error {
	ends := make([]int64, len(reports))
	failures := map[int32]string{}
	for i, r := range reports {
		ends[i] = r.Copied
		failures[r.Partition] = r.Stopped // "diverged", "stale" or ""
	}
	to := mirrorconfig.Promoted
	message := "promoted a topic; it takes writes, and does not follow the source any more"
	if from == mirrorconfig.DrillStarting {
		to = mirrorconfig.Drill
		message = "began the drill of a topic; it takes writes, and copies nothing until the drill ends"
	}
	err := p.cfg.Topics.ConfigureMirrored(ctx, name, from, func(values map[string]string) error {
		before := mirrorconfig.TopicOf(values)
		asked := before.WithStopped(failures)
		asked.State = to
		asked.Ends = text.Join(ends, " ")
		next, _, err := mirrorconfig.Transition(mirrorconfig.Controller, before, asked)
		next.WriteTo(values)
		return err
	})
	if err != nil {
		return fmt.Errorf("topic %s: %w", name, err)
	}
	p.logger.Info(message, "topic", name)
	return nil
}
