package group

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/group/topology"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

// This file writes the broker's log lines about rebalances. A step does not log, but returns these actions. In their methods, e.Key is
// the id of the group.

// The reasons for a rebalance, and for the removal of a member.
const (
	reasonJoined          = "a new member joined"
	reasonMetadataChanged = "a member changed its subscription or protocols"
	reasonLeaderRejoined  = "the leader rejoined to assign again"
	reasonStaticRejoined  = "a static member restarted before the assignments were stored"
	reasonStaticProtocol  = "a static member restarted with other protocols"
	reasonLeft            = "a member left"
	reasonRemovedByAdmin  = "a static member was removed by its instance id"
	reasonSessionTimeout  = "a member sent no heartbeat within its session timeout"
	reasonJoinTimeout     = "a new member waited too long for the rebalance to end"
	reasonNotRejoined     = "a member did not rejoin within the rebalance timeout"
	reasonNotSynced       = "a member sent no SyncGroup within the rebalance timeout"
	reasonWriteFailed     = "the assignments could not be stored"
	reasonTooLarge        = "the group has more members than group.max.size"

	reasonNotRevoked = "a member did not give up its partitions within the rebalance timeout"

	// Only consumer groups have these.
	reasonTopicsChanged  = "a subscribed topic was created or deleted, or has new partitions"
	reasonPatternChanged = "a regular expression matches other topics"
	reasonDowngraded     = "the last member with the consumer protocol is gone"

	// Only streams groups have these.
	reasonProfileChanged        = "a member changed its process, endpoint or other metadata"
	reasonTopologyTopicsChanged = "a topic of the topology was created or deleted, or has new partitions"
	reasonStandbysChanged       = "streams.num.standby.replicas changed"
	reasonFatalError            = "a member had a fatal error"
)

// noClientReason stands for the reason of a client that has given none. Only requests of the classic protocol can give one.
const noClientReason = ""

// cause says why a group rebalances or loses a member. Only reason is always set.
type cause struct {
	reason       string
	memberID     string
	instanceID   *string
	clientHost   string
	clientReason string // what the client gave as its reason (KIP-800)
	err          error
}

func (c *cause) attrs() []any {
	var attrs []any
	if c.memberID != "" {
		attrs = append(attrs, "member", loglimit.Shorten(c.memberID), "host", c.clientHost)
	}
	if c.instanceID != nil {
		attrs = append(attrs, "instance", loglimit.Shorten(*c.instanceID))
	}
	attrs = append(attrs, "reason", c.reason)
	if c.clientReason != "" {
		attrs = append(attrs, "client_reason", loglimit.Shorten(c.clientReason))
	}
	if c.err != nil {
		attrs = append(attrs, "err", c.err)
	}
	return attrs
}

// groupEpoch is the generation of a classic group, or the epoch of another group.
type groupEpoch struct {
	kind   Type
	number int32
}

// rebalanceStarted is the action that counts and logs the start of a rebalance.
type rebalanceStarted struct {
	epoch groupEpoch // for a classic group the generation that ends; for other groups the epoch that begins
	cause
	silent bool // count the rebalance but do not log it, because it begins during another rebalance
}

func (a rebalanceStarted) run(c *Coordinator, e *groupEntry) {
	l := &c.rebalances
	l.started[a.epoch.kind].Add(1)
	if !a.silent && l.lines.Allow() {
		l.info("a group rebalances", e.Key, a.epoch, a.attrs()...)
	}
}

// memberRemoved is the action that logs the removal of a member during a rebalance. At other times
// the removal starts a rebalance, whose line names the member.
type memberRemoved struct {
	epoch groupEpoch
	cause
}

func (a memberRemoved) run(c *Coordinator, e *groupEntry) {
	if l := &c.rebalances; l.removalLimit.Allow() {
		l.info("a group lost a member during a rebalance", e.Key, a.epoch, a.attrs()...)
	}
}

// rebalanceCompleted is the action that logs the end of a rebalance.
type rebalanceCompleted struct {
	epoch    groupEpoch // the new one
	members  int
	assignor string // for a classic group, its protocol
	leader   string // only for a classic group
}

func (a rebalanceCompleted) run(c *Coordinator, e *groupEntry) {
	l := &c.rebalances
	if !l.lines.Allow() {
		return
	}
	switch {
	case a.members == 0:
		l.info("a group is empty", e.Key, a.epoch)
	case a.epoch.kind == Classic:
		l.info("a group has rebalanced", e.Key, a.epoch,
			"members", a.members, "leader", loglimit.Shorten(a.leader), "protocol", loglimit.Shorten(a.assignor))
	default:
		l.info("a group has rebalanced", e.Key, a.epoch, "members", a.members, "assignor", a.assignor)
	}
}

// protocolChanged is the action that logs that a group with members was converted to another type.
type protocolChanged struct {
	from, to Type
	members  int
}

func (a protocolChanged) run(c *Coordinator, e *groupEntry) {
	if l := &c.rebalances; l.lines.Allow() {
		l.logger.Info("a group changed its protocol",
			"group", loglimit.Shorten(e.Key), "from", a.from.String(), "to", a.to.String(), "members", a.members)
	}
}

// streamsNotReady is the action that logs why the tasks of a streams group cannot run.
type streamsNotReady struct{ problem topology.Status }

func (a streamsNotReady) run(c *Coordinator, e *groupEntry) {
	level := slog.LevelWarn
	if a.problem.Code == topology.MissingInternalTopics {
		level = slog.LevelInfo // normal at the first start of an application
	}
	if l := &c.rebalances; l.lines.Allow() {
		l.logger.Log(context.Background(), level, "a streams group is not ready", "group", loglimit.Shorten(e.Key), "reason", a.problem.Detail)
	}
}

// topologyReplaced is the action that logs that an empty streams group has got another topology.
type topologyReplaced struct{}

func (topologyReplaced) run(c *Coordinator, e *groupEntry) {
	if l := &c.rebalances; l.lines.Allow() {
		l.logger.Info("an empty streams group got a new topology, and keeps its offsets", "group", loglimit.Shorten(e.Key))
	}
}

// shutdownRequested is the action that logs that a member has asked its application to stop.
type shutdownRequested struct{ cause }

func (a shutdownRequested) run(c *Coordinator, e *groupEntry) {
	if l := &c.rebalances; l.removalLimit.Allow() {
		l.logger.Warn("a streams group tells all its members to stop", append([]any{"group", loglimit.Shorten(e.Key)}, a.attrs()...)...)
	}
}

// shareFailed is the action that logs that the share coordinator has failed to create, replace or delete the states of a share
// group's partitions.
type shareFailed struct{ err error }

func (a shareFailed) run(c *Coordinator, e *groupEntry) {
	if l := &c.rebalances; l.removalLimit.Allow() {
		l.logger.Warn("cannot change the share-partitions of a group", "group", loglimit.Shorten(e.Key), "err", a.err)
	}
}

// rebalanceLog writes the lines about rebalances. Clients can cause them at any rate and choose the
// names in them, so both the rate and the length are limited. Safe for concurrent use.
type rebalanceLog struct {
	logger *slog.Logger
	lines  loglimit.Limit // for the starts and ends of rebalances, and other changes of a whole group
	// removalLimit is a separate limit for removed members, so that a large group that loses all its members does not hide
	// the rebalances of other groups. It also covers requests for a shutdown, and the failures of share groups.
	removalLimit loglimit.Limit
	started      [Streams + 1]atomic.Int64 // the number of rebalances, by the type of the group
}

func (l *rebalanceLog) info(message, id string, epoch groupEpoch, attrs ...any) {
	key := "epoch"
	if epoch.kind == Classic {
		key = "generation"
	}
	l.logger.Info(message, append([]any{"group", loglimit.Shorten(id), key, epoch.number}, attrs...)...)
}

// logSuppressed logs how many lines were left out since the last call.
func (l *rebalanceLog) logSuppressed() {
	if n := l.lines.Suppressed() + l.removalLimit.Suppressed(); n > 0 {
		l.logger.Info("suppressed lines about rebalances, because there were too many", "lines", n)
	}
}
