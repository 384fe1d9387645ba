package review

import (
	"context"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Hooks are the calls with which a Monitor applies changes of the review.
type Hooks struct {
	// Reconfigure gives the logs of a topic their configuration again, because Monitor.IsOnHold or Monitor.LostRelay has changed.
	Reconfigure func(topic string)
	// Elect lets the controller try its elections again.
	Elect func()
	// Delete deletes stray logs.
	Delete func([]protocol.TopicPartition) error
	// ResendRoles asks the controller to send LeaderAndIsr again. A replica cannot take its role while this broker has a stray log
	// of the same partition.
	ResendRoles func()
}

// Start follows the review until Stop.
func (m *Monitor) Start(hooks Hooks) {
	if m.state.Load().Exists() {
		m.running.Go(func(ctx context.Context) { m.run(ctx, hooks) })
	}
}

// Stop stops following the review.
func (m *Monitor) Stop(ctx context.Context) error {
	if err := m.running.StopWithin(ctx); err != nil {
		return fmt.Errorf("stop following the restore: %w", err)
	}
	return nil
}

// OnSession must get the events of the ZooKeeper session, because a watch ends with its session.
func (m *Monitor) OnSession(session.Event) { m.wake() }

// OnTopicChange must get the topics whose configuration has changed, because the operator may have given a relay topic
// its lost settings again (see LostRelay).
func (m *Monitor) OnTopicChange(topic string) {
	if m.LostRelay(topic) {
		m.wake()
	}
}

func (m *Monitor) wake() {
	async.Signal(m.wakeup)
}

const retryDelay = 2 * time.Second

// run applies each change of the review, until ctx ends.
func (m *Monitor) run(ctx context.Context, hooks Hooks) {
	var applied *State // the state that the logs are configured for; nil until the first one is applied
	logged := ""
	for {
		err := m.Refresh(ctx)
		// The state may be new even after an error, because other goroutines call Refresh too.
		if s := m.state.Load(); s != applied {
			m.apply(applied, s, hooks)
			applied = s
		}
		if err == nil {
			err = m.updateStrays(ctx, hooks)
		}
		var retry <-chan time.Time
		if err != nil && ctx.Err() == nil {
			if err.Error() != logged {
				logged = err.Error()
				m.cfg.Logger.Warn("cannot follow the decisions about the restore; trying again", "err", err)
			}
			retry = time.After(retryDelay)
		}
		select {
		case <-ctx.Done():
			return
		case <-m.wakeup:
		case <-retry:
		}
	}
}

// apply reconfigures the topics that two states treat differently, and lets the controller retry its elections.
func (m *Monitor) apply(before, now *State, hooks Hooks) {
	changed := func(topic string) bool {
		wasOnHold, wasLostRelay := true, false // the logs were opened like this, before Check had run
		if before != nil {
			wasOnHold, wasLostRelay = before.isOnHold(topic), before.lostRelay(topic)
		}
		return now.isOnHold(topic) != wasOnHold || now.lostRelay(topic) != wasLostRelay
	}
	seen := map[string]bool{}
	for tp := range m.cfg.Store.Logs() {
		if !seen[tp.Topic] && changed(tp.Topic) {
			hooks.Reconfigure(tp.Topic)
		}
		seen[tp.Topic] = true
	}
	hooks.Elect()
}
