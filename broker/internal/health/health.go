// Package health tracks the state of a broker, and serves the health checks: whether it works, whether it is ready, and whether
// it is safe to stop.
package health

import (
	"context"
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/singleflight"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/web"
	"github.com/gracchus-mq/gracchus/storage"
)

// State is the state of a broker, with the number that Kafka's metric BrokerState has for it.
type State int32

const (
	NotRunning  State = 0
	Starting    State = 1
	Recovering  State = 2
	Running     State = 3
	HandingOver State = 6 // moves its leaderships to other brokers before it stops
	Stopping    State = 7
)

var stateNames = map[State]string{
	NotRunning:  "not running",
	Starting:    "starting",
	Recovering:  "recovering logs",
	Running:     "running",
	HandingOver: "handing over leaderships",
	Stopping:    "stopping",
}

// Monitor knows what the broker does at the moment. It implements [web.Health], and is safe for
// concurrent use.
type Monitor struct {
	state   atomic.Int32
	phase   atomic.Pointer[string]        // the part of the broker that is starting or stopping; nil while the broker runs
	loading atomic.Pointer[storage.Store] // the store while it opens its logs
	failure atomic.Pointer[string]        // why the broker cannot go on
	failed  chan error

	safetyChecks singleflight.Group // lets concurrent calls of SafeToStop share one check

	// The broker sets the following fields before it calls Started.
	Safety  *Safety
	Restore func() []diagnose.Problem // returns what the operator must decide after restoring a backup; may be nil
	Checks  []func() error            // an error makes a running broker not ready
}

// New returns the monitor of a broker that does not run.
func New() *Monitor { return &Monitor{failed: make(chan error, 1)} }

// State returns the current state.
func (m *Monitor) State() State { return State(m.state.Load()) }

// Enter records the state of the broker. phase names the part of the broker that is starting or stopping now.
func (m *Monitor) Enter(state State, phase string) {
	m.phase.Store(&phase)
	m.state.Store(int32(state))
}

// Started records that the broker runs.
func (m *Monitor) Started() {
	m.phase.Store(nil)
	m.state.Store(int32(Running))
}

// SetLoading names the store whose logs are being opened, for Progress. nil means that none is.
func (m *Monitor) SetLoading(store *storage.Store) { m.loading.Store(store) }

// Fail reports that the broker cannot continue. Only the first reason counts.
func (m *Monitor) Fail(err error) {
	why := err.Error()
	m.failure.CompareAndSwap(nil, &why)
	select {
	case m.failed <- err:
	default:
	}
}

// Failed returns the channel that receives the error of Fail.
func (m *Monitor) Failed() <-chan error { return m.failed }

// Progress names the part that is starting or stopping, and says how far the opening of the logs is.
// It returns "" while the broker runs.
func (m *Monitor) Progress() string {
	phase := m.phase.Load()
	if phase == nil {
		return ""
	}
	store := m.loading.Load()
	if store == nil {
		return *phase
	}
	now, known := store.Progress()
	if !known || now.AllLogs == 0 {
		return *phase
	}
	text := fmt.Sprintf("%s: %d of %d are open", *phase, now.Logs, now.AllLogs)
	if now.AllBytes > 0 { // segments are checked only after an unclean stop
		const mebibyte = 1 << 20
		text += fmt.Sprintf(", %d of %d MiB are checked", now.Bytes/mebibyte, (now.AllBytes+mebibyte-1)/mebibyte)
	}
	return text
}

// status is the JSON response of the liveness and readiness checks.
type status struct {
	OK       bool   `json:"ok"`
	State    string `json:"state"`
	Progress string `json:"progress,omitempty"`
	Reason   string `json:"reason,omitempty"`
	// Restore has the problems that wait for the operator after a restore. They do not make the broker unready: it serves
	// the other topics, and the cluster needs it.
	Restore []diagnose.Problem `json:"restore,omitempty"`
}

func (m *Monitor) status(ok bool, reason string) status {
	return status{OK: ok, State: stateNames[m.State()], Progress: m.Progress(), Reason: reason}
}

// Works implements [web.Health]. It is the liveness check, which fails only after Fail was called.
func (m *Monitor) Works(context.Context) web.Response {
	if why := m.failure.Load(); why != nil {
		return web.Response{Text: "the broker cannot go on: " + *why, JSON: m.status(false, *why)}
	}
	return web.Response{Yes: true, Text: "ok", JSON: m.status(true, "")}
}

// Serves implements [web.Health]. It is the readiness check: the broker must be running, and pass all Checks.
func (m *Monitor) Serves(context.Context) web.Response {
	s := m.status(m.State() == Running, "")
	if !s.OK {
		text := "not ready: " + s.State
		if s.Progress != "" {
			text = fmt.Sprintf("%s (%s)", text, s.Progress)
		}
		return web.Response{Text: text, JSON: s}
	}
	for _, check := range m.Checks {
		if err := check(); err != nil {
			return web.Response{Text: "not ready: " + err.Error(), JSON: m.status(false, err.Error())}
		}
	}
	if m.Restore != nil {
		s.Restore = m.Restore()
		for i := range s.Restore {
			s.Restore[i].Affected = nil // this check needs no authentication, so it names no topics
		}
	}
	return web.Response{Yes: true, Text: "ready", JSON: s}
}
