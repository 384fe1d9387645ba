package group

import "github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"

// The reasons for a rebalance that only consumer groups have.
const (
	reasonNotRevoked     = "a member did not give up its partitions within the rebalance timeout"
	reasonTopicsChanged  = "a subscribed topic was created or deleted, or has new partitions"
	reasonPatternChanged = "a regular expression matches other topics"
	reasonDowngraded     = "the last member with the consumer protocol is gone"
)

func (l *rebalanceLog) consumerInfo(message, id string, epoch int32, attrs ...any) {
	l.logger.Info(message, append([]any{"group", loglimit.Shorten(id), "epoch", epoch}, attrs...)...)
}

// epochRaised is the action that counts a rebalance of a consumer group. It logs one that the group did
// not begin during another.
type epochRaised struct {
	epoch int32 // the new one
	cause
	first bool
}

func (a epochRaised) run(c *Coordinator, e *groupEntry) {
	c.stats.consumerRebalances.Add(1)
	if l := &c.rebalances; a.first && l.lines.Allow() {
		l.consumerInfo("a group rebalances", e.Key, a.epoch, a.attrs()...)
	}
}

// consumerRemoved is memberRemoved for a consumer group.
type consumerRemoved struct {
	epoch int32
	cause
}

func (a consumerRemoved) run(c *Coordinator, e *groupEntry) {
	if l := &c.rebalances; l.removals.Allow() {
		l.consumerInfo("a group lost a member during a rebalance", e.Key, a.epoch, a.attrs()...)
	}
}

// consumersReconciled is the action that logs that all members have their targets.
type consumersReconciled struct {
	epoch    int32
	members  int
	assignor string
}

func (a consumersReconciled) run(c *Coordinator, e *groupEntry) {
	switch l := &c.rebalances; {
	case !l.lines.Allow():
	case a.members == 0:
		l.consumerInfo("a group is empty", e.Key, a.epoch)
	default:
		l.consumerInfo("a group has rebalanced", e.Key, a.epoch, "members", a.members, "assignor", a.assignor)
	}
}

// protocolChanged is the action that logs the conversion of a group with members.
type protocolChanged struct {
	from, to Type
	members  int
}

func (a protocolChanged) run(c *Coordinator, e *groupEntry) {
	if l := &c.rebalances; l.lines.Allow() {
		l.logger.Info("a group changed its protocol", "group", loglimit.Shorten(e.Key), "from", a.from.String(), "to", a.to.String(), "members", a.members)
	}
}
