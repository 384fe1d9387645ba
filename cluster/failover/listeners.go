package failover

import (
	"context"

	"github.com/gracchus-mq/gracchus/cluster/failover/internal/machine"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// This file opens and closes the listeners of the host, which is this broker, as the fail-over state machine requires. A broker
// that the others may have replaced closes its listeners. It comes back in two steps: it opens for brokers, so that the controller
// can send its roles, and then it opens for clients.

// The values of Agent.restriction, from the weakest to the strongest. The field has no meaning before Ready.
const (
	unrestricted int32 = iota
	openToBrokersOnly
	closedToAll
)

// Ready is called when the broker has started, and already listens for brokers. It makes the broker take part in fail-over, and lets
// it serve clients. A broker that no controller has reached yet knows no topic, and stays closed to clients until it has its roles.
func (a *Agent) Ready() {
	hasController := a.cfg.View.Snapshot().ControllerID() >= 0
	a.withMachine(func(now machine.Time) {
		a.machine.Ready(now, hasController)
		if a.machine.State() == machine.Registered {
			a.restriction.Store(openToBrokersOnly)
			return
		}
		a.host.Open()
	})
}

// adjustListeners opens or closes the host's listeners as the state requires. After an error, the agent's next tick tries again.
func (a *Agent) adjustListeners(ctx context.Context, state machine.State) error {
	wanted := unrestricted
	switch state {
	case machine.Starting:
		return nil // Ready decides
	case machine.Isolated, machine.Fenced:
		wanted = closedToAll
	case machine.Returning, machine.Registered:
		wanted = openToBrokersOnly
	}
	// The host cannot close for clients alone. To become more restricted, it closes completely, and the next step opens it for
	// brokers again if the state allows that.
	if a.restriction.Load() < wanted {
		a.restriction.Store(closedToAll)
		a.host.Withdraw()
	}
	if a.restriction.Load() == closedToAll && wanted != closedToAll {
		if err := a.host.Listen(ctx); err != nil {
			return err
		}
		a.restriction.Store(openToBrokersOnly)
		async.Signal(a.writer.wake) // the writer registers the broker only once it listens
	}
	if a.restriction.Load() == openToBrokersOnly && wanted == unrestricted {
		a.host.Open()
		a.restriction.Store(unrestricted)
	}
	return nil
}
