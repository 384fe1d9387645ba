package failover

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/failover/internal/machine"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file sends the probes. The Agent's state machine decides when a probe is due, and judges the results.
//
// A failure is "inconclusive" if it does not show that the peer is down: for example, authentication has failed.

const (
	// connectionTimeouts is a factor: a prober dials again when its connection has been silent for this many times the timeout. TCP
	// retransmits at growing intervals, so the old connection would stay silent for a while after the network is repaired.
	connectionTimeouts = 3
	// attemptsBeforeBackoff is the number of inconclusive attempts in a row after which a prober sleeps for one timeout between attempts.
	attemptsBeforeBackoff = 5
)

// noNews is the result of classify for an error that says nothing new about the peer. Unlike an inconclusive failure, such an error
// is not reported to the state machine, and does not count towards the backoff.
const noNews machine.Failure = 0

var errWrongBroker = errors.New("the address belongs to another broker, or this broker lacks the right ClusterAction there")

// prober sends the probes to one peer, one at a time, on a connection of its own.
type prober struct {
	agent *Agent
	to    zkmeta.MemberID
	due   chan struct{} // asks for a probe; closed when the broker is no peer any more
}

// probeAll starts and ends probers as the peers change, and asks for the probes that are due. The caller holds a.mu.
func (a *Agent) probeAll() {
	isDue := a.machine.DueByPeer()
	for id, p := range a.probers {
		if _, isPeer := isDue[id]; !isPeer {
			close(p.due)
			delete(a.probers, id)
		}
	}
	for id, due := range isDue {
		if a.probers[id] == nil {
			a.probers[id] = &prober{agent: a, to: id, due: make(chan struct{}, 1)}
			a.running.Go(a.probers[id].run)
		}
		if due {
			async.Signal(a.probers[id].due)
		}
	}
}

// run connects to the peer again and again, and reports each failure to the state machine.
func (p *prober) run(ctx context.Context) {
	inconclusive := 0
	for {
		endpoint, timeout := p.target()
		worked, err := p.useConnection(ctx, endpoint, connectionTimeouts*timeout)
		if err == nil || ctx.Err() != nil {
			return
		}
		failure := classify(err)
		if failure != noNews {
			p.report(failure)
		}
		if failure == machine.Inconclusive && !worked {
			inconclusive++
		} else {
			inconclusive = 0
		}
		if inconclusive == attemptsBeforeBackoff {
			p.agent.cfg.Logger.Warn("cannot probe a broker; this is no evidence for its eviction", "broker", p.to.Broker, "err", err)
		}
		if inconclusive >= attemptsBeforeBackoff {
			if async.Sleep(ctx, timeout) != nil {
				return
			}
		}
		// If the connection had worked, dial again at once: that shows whether the peer's process has died.
		if worked {
			continue
		}
		if !p.wait(ctx, nil) {
			return
		}
	}
}

// report gives a failure to the state machine. If the kind of failure is new, report wakes the agent at once, because the state
// machine may want to probe further peers.
func (p *prober) report(failure machine.Failure) {
	p.agent.withMachine(func(now machine.Time) {
		if p.agent.machine.Failed(now, p.to, failure) {
			async.Signal(p.agent.wake)
		}
	})
}

func (p *prober) target() (cluster.Endpoint, time.Duration) {
	a := p.agent
	a.mu.Lock()
	defer a.mu.Unlock()
	b, _ := a.machine.Membership().Registration(p.to)
	endpoint, _ := cluster.EndpointOf(b, a.cfg.Listener) // empty if the peer lacks the listener; useConnection then fails
	return endpoint, a.machine.Timeout()
}

// useConnection connects, sends probes until one fails, and returns that failure. It returns no error if the prober has to end
// between two probes. The result worked reports whether any probe got a response.
func (p *prober) useConnection(ctx context.Context, endpoint cluster.Endpoint, maxSilence time.Duration) (worked bool, err error) {
	a := p.agent
	if endpoint.Listener == "" {
		return false, errors.New("the broker has no listener " + a.cfg.Listener)
	}
	conn, err := a.cfg.Peers.DialProbes(ctx, endpoint, maxSilence)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	for {
		a.mu.Lock()
		probe := machine.Probe{From: a.machine.Self(), To: p.to, Sent: a.now()}
		a.mu.Unlock()
		response, err := conn.Probe(ctx, encodeProbe(a.cfg.ClusterID, probe))
		if err != nil {
			return worked, err
		}
		if len(response) == 0 {
			return worked, errWrongBroker
		}
		worked = true
		a.withMachine(func(now machine.Time) { a.machine.Responded(now, probe, machine.Response(response[0])) })
		if !p.wait(ctx, conn.Closed()) { // if the peer closes the connection, the next probe is sent at once, and fails
			return true, nil
		}
	}
}

// wait waits until a probe is due or the connection is closed. It returns false if the prober must end.
func (p *prober) wait(ctx context.Context, closed <-chan struct{}) bool {
	select {
	case _, open := <-p.due:
		return open
	case <-closed:
		return true
	case <-ctx.Done():
		return false
	}
}

// classify returns what an error says about the peer, or noNews. A timeout on an open connection is
// nothing new, because the state machine measures silence itself. A DNS error says nothing, because this broker also loses
// DNS when it is cut off.
func classify(err error) machine.Failure {
	_, connecting := errors.AsType[*peer.ConnectError](err)
	_, resolving := errors.AsType[*net.DNSError](err)
	silenceErrors := []error{
		os.ErrDeadlineExceeded, context.DeadlineExceeded,
		syscall.ETIMEDOUT, syscall.EHOSTUNREACH, syscall.ENETUNREACH, syscall.EHOSTDOWN,
	}
	silent := slices.ContainsFunc(silenceErrors, func(target error) bool { return errors.Is(err, target) })
	switch {
	case resolving:
		return noNews
	case connecting && errors.Is(err, syscall.ECONNREFUSED):
		return machine.Refused
	case connecting && silent:
		return machine.Unreachable
	case silent:
		return noNews
	}
	return machine.Inconclusive
}
