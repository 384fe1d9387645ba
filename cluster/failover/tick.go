package failover

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/failover/internal/machine"
)

// run calls tick at each interval, and whenever it is woken. A broker that is alone in its cluster has no interval.
func (a *Agent) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-a.wake:
		case <-ctx.Done():
			return
		}
		if interval := a.tick(ctx); interval > 0 {
			timer.Reset(interval)
		}
	}
}

// tick advances the state machine, and passes its outputs on to the metadata cache, the controller and the listeners. It returns
// the time until the next tick, or 0 if none is needed.
func (a *Agent) tick(ctx context.Context) (interval time.Duration) {
	t := a.tickInput()
	out := a.tickMachine(t)
	a.cfg.View.SetLinks(out.brokenLinks, out.silentBrokers)
	if out.hasReport && !out.report.Equal(a.reported) {
		a.reported = out.report
		a.cfg.Report(out.report)
	}
	// Produce requests with acks=1 wait while this broker may have been replaced. Complete them when that danger is over.
	mustRelease := a.mustReleaseAcks.Swap(false)
	if mustRelease && !a.Unconfirmed() {
		a.cfg.Replicas.ReleaseAcks(a.EvictionTimeout() > 0)
	}
	// If ZooKeeper does not respond while the probes to a broker fail too, the ZooKeeper server may have failed with that broker.
	if t.ZooKeeper.Silent && len(out.status.Unreachable) > 0 {
		a.writer.changeServer()
	}
	listenErr := a.adjustListeners(ctx, out.status.state)
	a.events.logChanges(out.status, listenErr)
	return out.interval
}

type tickOutput struct {
	interval      time.Duration
	status        Status
	brokenLinks   cluster.Links      // between any two brokers; for the leaders of partitions
	silentBrokers []int32            // those that leave this broker's own probes without a response
	report        cluster.LinkReport // the faults that the controller should act on; empty unless this broker is the controller
	hasReport     bool               // otherwise the last report stays in force
}

func (a *Agent) tickMachine(t machine.Tick) (out tickOutput) {
	a.withMachine(func(now machine.Time) {
		a.machine.Tick(now, t)
		out.interval = a.machine.Interval()
		out.status = a.status()
		out.brokenLinks = a.machine.Links()
		out.silentBrokers = a.machine.SilentBrokers()
		out.report, out.hasReport = a.machine.Report()
		a.probeAll()
	})
	return out
}

func (a *Agent) tickInput() machine.Tick {
	t := machine.Tick{Timeout: a.cfg.Settings.Broker().FailoverTimeout}
	t.ZooKeeper = a.writer.zooKeeperState(t.Timeout)
	a.addTraffic(&t)
	if a.restriction.Load() == openToBrokersOnly {
		t.RolesEpoch = a.host.RolesEpoch() // needed only while the broker waits for its roles
	}
	return t
}

// addTraffic adds to t what this broker's ordinary requests say about the other brokers: where requests have stalled, and who has
// rejected connections. A request counts as stalled if it got no response between two checks. A healthy fetch may wait for
// FetchWait, so the checks are at least that time plus the timeout apart.
func (a *Agent) addTraffic(t *machine.Tick) {
	now := a.now()
	if now < a.lastTrafficCheck+t.Timeout+a.cfg.Settings.Broker().Replication.FetchWait {
		return
	}
	a.lastTrafficCheck = now
	// Both lists have the brokers that have left an ordinary request without a response.
	t.Stalled = append(a.cfg.Replicas.TakeSilentLeaders(), a.cfg.Peers.TakeSilentBrokers()...)
	for broker, err := range a.cfg.Peers.TakeDialErrors() {
		// Inconclusive leaves open whether the broker is down: it accepted the connection, but then closed it or the authentication
		// failed. The request was rejected all the same.
		if classify(err) == machine.Inconclusive {
			t.Rejecting = append(t.Rejecting, broker)
		}
	}
}
