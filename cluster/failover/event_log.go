package failover

import (
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// eventLog logs what has changed from one Status of fail-over to the next.
//
// Only the Agent's tick goroutine calls eventLog, and does so without the agent's lock: a log that blocks must not delay the
// responses to probes.
type eventLog struct {
	logger    *slog.Logger
	last      Status
	reason    string       // why the broker serves no clients, or ""
	evictions atomic.Int64 // how many evictions this process has seen
}

// logChanges logs the changes since the last call. A broker closes its listeners while it is evicted. It also closes them while both
// ZooKeeper and at least half of the brokers are out of its reach. listenErr is the error from opening the listeners again, or nil.
func (l *eventLog) logChanges(now Status, listenErr error) {
	before := l.last
	l.last = now
	switch {
	case now.On && (!before.On || now.Timeout != before.Timeout):
		l.logger.Info("fail-over is on; an eviction needs three brokers", "timeout", now.Timeout)
	case before.On && !now.On:
		l.logger.Info("fail-over is off; it needs other brokers, the feature on all of them, and gracchus.failover.timeout.ms above 0",
			"timeout", now.Timeout)
	}
	l.logSuspicions(before, now)
	// The evictions in the first read are old, and are not logged. A Membership is immutable, so only a new pointer can bring new
	// evictions.
	hadReadZooKeeper := before.Membership != nil && before.Membership.Session != 0 // it is nil only before the first call
	if hadReadZooKeeper && before.Membership != now.Membership {
		l.logEvictions(before.Membership.Evictions, now.Membership.Evictions)
	}
	reason := ""
	if listenErr != nil {
		reason = listenErr.Error()
	} else if err := now.NotServing(); err != nil {
		reason = err.Error()
	}
	switch {
	case reason == l.reason:
	case reason == "":
		l.logger.Info("this broker serves clients again")
	default:
		l.logger.Warn("this broker serves no clients", "reason", reason)
	}
	l.reason = reason
}

func (l *eventLog) logSuspicions(before, now Status) {
	suspects := func(s Status, suspect zkmeta.MemberID) bool {
		return slices.ContainsFunc(s.Unreachable, func(v zkmeta.Vote) bool { return v.Suspect == suspect })
	}
	for _, v := range now.Unreachable {
		if !suspects(before, v.Suspect) {
			log := l.logger.Warn
			if v.Evidence == zkmeta.Refused {
				// A refused connection is often harmless. In a normal stop, a broker can close its port before this broker has
				// learnt of the stop from ZooKeeper.
				log = l.logger.Info
			}
			log("the probes to a broker fail", "broker", v.Suspect.Broker, "evidence", v.Evidence)
		}
	}
	for _, v := range before.Unreachable {
		// A suspicion also ends when the suspect leaves, or fail-over is turned off. That is no recovery, and is not logged.
		isPeer := slices.ContainsFunc(now.Membership.Active(), func(m zkmeta.Member) bool { return m.MemberID == v.Suspect })
		if now.On && isPeer && !suspects(now, v.Suspect) {
			l.logger.Info("a broker is no longer suspected", "broker", v.Suspect.Broker)
		}
	}
}

func (l *eventLog) logEvictions(before, now []zkmeta.Eviction) {
	for _, e := range now {
		if !slices.ContainsFunc(before, func(old zkmeta.Eviction) bool { return old.Member == e.Member }) {
			l.evictions.Add(1)
			l.logger.Warn("a broker was evicted", "broker", e.Member.Broker, "broker epoch", e.Member.Epoch, "by", e.By,
				"broken link", e.BrokenLink, "evidence", describe(e.Votes))
		}
	}
}
