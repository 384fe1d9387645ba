package broker

import (
	"cmp"
	"context"
	"fmt"

	"github.com/gracchus-mq/gracchus/broker/internal/shutdown"
	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/controller"
	"github.com/gracchus-mq/gracchus/cluster/failover"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// buildController builds the controller, which request handlers need. It takes part in elections
// only after the broker has registered.
func (p *parts) buildController(context.Context) (err error) {
	p.candidacy = &candidacy{view: p.view, sizes: &p.sizes, failover: p.failover}
	p.controller, err = controller.New(controller.Config{
		BrokerID:    p.id,
		Listener:    cmp.Or(p.cfg.ControlPlane, p.cfg.InterBroker),
		InterBroker: p.cfg.InterBroker,
		Settings:    p.settings,
		Logger:      p.levels.Logger(controllerLogger),
		Restore:     p.review,
		Yields:      p.candidacy.yieldsElection,
	}, p.zk, p.peers)
	if err != nil {
		return err
	}
	p.health.Checks = append(p.health.Checks, p.controller.CheckNoKRaft)
	p.budgets.Add(p.candidacy.budgets)
	p.zkConnection.OnSession(p.controller.OnSession)
	p.configs.OnUncleanElectionEnabled(p.controller.RetryElections)
	p.configs.OnTopicChange(p.controller.ConfigChanged)
	p.configs.OnBrokerChange(func() { p.controller.ConfigChanged("") }) // "" stands for the defaults of all topics
	return nil
}

// candidacy judges whether this broker is fit to be the controller.
type candidacy struct {
	view      *cluster.View
	sizes     *sizing.Host
	failover  *failover.Agent
	shortages budget.Shortages // counts the elections in which the broker lacked the memory
}

// budgets reports, for the metrics, the number of partitions in the cluster and the number that this broker has the
// memory to control.
func (c *candidacy) budgets() []budget.Usage {
	partitions := c.view.Snapshot().PartitionCount()
	most := c.sizes.ControllerPartitions()
	return []budget.Usage{c.shortages.Usage("controller_partitions", int64(most), int64(partitions))}
}

// yieldsElection returns why this broker should let others go first in an election of the controller, or "".
func (c *candidacy) yieldsElection() string {
	partitions := c.view.Snapshot().PartitionCount()
	most := c.sizes.ControllerPartitions()
	switch {
	case c.failover.Yields(): // it cannot reach some other brokers
		return "it has broken links"
	case partitions > most:
		c.shortages.CountRefusal()
		return fmt.Sprintf("its memory is enough to control %d partitions, and the cluster has %d", most, partitions)
	}
	return ""
}

// handOverLeaderships performs the controlled shutdown, before any component stops.
func (p *parts) handOverLeaderships(ctx context.Context) error {
	if p.isAbandoned {
		return nil
	}
	if p.failover.Status().NotServing() != nil {
		return nil // fail-over has taken this broker out of service, so other brokers lead already and no client is connected
	}
	s := shutdown.Controlled{
		BrokerID: p.id,
		Epoch:    p.registration.Epoch,
		Settings: p.cfg.Shutdown,
		View:     p.view,
		Send:     p.peers.SendToController,
		Leads:    p.replicas.LeadsForOthers,
		Prepare:  p.replicas.PrepareStop,
		Logger:   p.logger,
	}
	return s.Run(ctx)
}
