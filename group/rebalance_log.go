package group

import (
	"log/slog"

	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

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
)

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

// rebalanceStarted is the action that logs the start of a rebalance.
type rebalanceStarted struct {
	generation int32 // the one that ends
	cause
}

func (a rebalanceStarted) run(c *Coordinator, e *groupEntry) {
	if l := &c.rebalances; l.lines.Allow() {
		l.info("a group rebalances", e.Key, a.generation, a.attrs()...)
	}
}

// memberRemoved is the action that logs the removal of a member during a rebalance. At other times
// the removal starts a rebalance, whose line names the member.
type memberRemoved struct {
	generation int32
	cause
}

func (a memberRemoved) run(c *Coordinator, e *groupEntry) {
	if l := &c.rebalances; l.removals.Allow() {
		l.info("a group lost a member during a rebalance", e.Key, a.generation, a.attrs()...)
	}
}

// rebalanceCompleted is the action that logs the end of a rebalance.
type rebalanceCompleted struct {
	generation       int32 // the new one
	members          int
	leader, protocol string
}

func (a rebalanceCompleted) run(c *Coordinator, e *groupEntry) {
	switch l := &c.rebalances; {
	case !l.lines.Allow():
	case a.members == 0:
		l.info("a group is empty", e.Key, a.generation)
	default:
		l.info("a group has rebalanced", e.Key, a.generation, "members", a.members, "leader", loglimit.Shorten(a.leader), "protocol", loglimit.Shorten(a.protocol))
	}
}

// rebalanceLog writes the lines about rebalances. Clients can cause them at any rate and choose the
// names in them, so both the rate and the length are limited. Safe for concurrent use.
type rebalanceLog struct {
	logger *slog.Logger
	lines  loglimit.Limit // starts and ends of rebalances
	// removals has its own limit, so that a large group that loses all its members does not hide
	// the rebalances of other groups.
	removals loglimit.Limit
}

func (l *rebalanceLog) info(message, id string, generation int32, attrs ...any) {
	l.logger.Info(message, append([]any{"group", loglimit.Shorten(id), "generation", generation}, attrs...)...)
}

// logSuppressed logs how many lines were left out since the last call.
func (l *rebalanceLog) logSuppressed() {
	if n := l.lines.Suppressed() + l.removals.Suppressed(); n > 0 {
		l.logger.Info("suppressed lines about rebalances, because there were too many", "lines", n)
	}
}
