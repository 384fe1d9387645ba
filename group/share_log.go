package group

import "github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"

// These actions write the log lines of share groups.

// shareRebalancing logs the start of an epoch.
type shareRebalancing struct {
	epoch int32
	cause
}

func (a shareRebalancing) run(c *Coordinator, e *groupEntry) {
	c.shares.rebalances.Add(1)
	if l := &c.rebalances; l.lines.Allow() {
		l.logger.Info("a group rebalances", append([]any{"group", loglimit.Shorten(e.Key), "epoch", a.epoch}, a.attrs()...)...)
	}
}

// shareRebalanced logs new targets, or that the last member has left.
type shareRebalanced struct {
	epoch   int32
	members int
}

func (a shareRebalanced) run(c *Coordinator, e *groupEntry) {
	switch l := &c.rebalances; {
	case !l.lines.Allow():
	case a.members == 0:
		l.logger.Info("a group is empty", "group", loglimit.Shorten(e.Key), "epoch", a.epoch)
	default:
		l.logger.Info("a group has rebalanced", "group", loglimit.Shorten(e.Key), "epoch", a.epoch, "members", a.members, "assignor", ShareAssignor)
	}
}

// shareFailed logs that states were not created, replaced or deleted.
type shareFailed struct{ err error }

func (a shareFailed) run(c *Coordinator, e *groupEntry) {
	if l := &c.rebalances; l.removals.Allow() {
		l.logger.Warn("cannot change the share-partitions of a group", "group", loglimit.Shorten(e.Key), "err", a.err)
	}
}
