package relay

import (
	"context"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/relay/internal/machine"
)

const (
	// blockedAfterMS is how long a queue must be blocked before it is logged. It is longer than an
	// ordinary change of a target's leader.
	blockedAfterMS = 3000
	// repeatAfterMS is the time between two lines about the same partition.
	repeatAfterMS = 60_000
	// lookEveryMS is the time between two checks for blocked queues.
	lookEveryMS = 500
)

// blockedLogger writes log lines about the targets of one relay partition. A target's queue is blocked while the attempts to
// write to the target fail. blockedLogger logs queues that stay blocked, their recovery, and targets that refuse records.
type blockedLogger struct {
	logger    *slog.Logger
	lookedMS  int64 // when update last checked the queues
	loggedMS  int64 // when a blocked queue was last logged; 0 if none is known to be blocked
	refusedMS int64 // the time of the last line about a refusal
}

// update logs the queues that have been blocked for blockedAfterMS, or that none is blocked any more. It is called after each step
// of the partition's state machine m.
func (b *blockedLogger) update(m *machine.Machine, nowMS int64) {
	// While all is well, look only every lookEveryMS. After a line about a blocked queue, look each time, to log the recovery at once.
	if b.loggedMS == 0 && machine.IsInPeriod(nowMS, b.lookedMS, lookEveryMS) {
		return
	}
	b.lookedMS = nowMS
	if !m.IsBlocked() {
		if b.loggedMS != 0 {
			b.loggedMS = 0
			b.logger.Info("all targets of the relay partition take copies again")
		}
		return
	}
	if b.loggedMS != 0 && machine.IsInPeriod(nowMS, b.loggedMS, repeatAfterMS) {
		return
	}
	s := m.Settings()
	logged := map[string]bool{} // each target partition has a queue, but a topic gets only one line
	for _, q := range m.Blocked() {
		if nowMS-q.SinceMS < blockedAfterMS || logged[q.Topic] {
			continue
		}
		level := slog.LevelWarn
		what := "a target takes no copies; they wait"
		if q.Topic == s.FailedTopic || q.Topic == s.CheckTopic {
			level = slog.LevelError
			what = "the failed topic or the check topic takes no records; they wait, and no half message expires"
		}
		b.logger.Log(context.Background(), level, what, "target", q.Topic, "target_partition", q.Partition, "copies", q.Records,
			"since", time.Duration(nowMS-q.SinceMS)*time.Millisecond, "err", q.Error)
		b.loggedMS = nowMS
		logged[q.Topic] = true
	}
}

// logIfRefused logs that a target is gone or refuses a record, so that the records go to the failed topic. It ignores the
// failed topic and the check topic themselves: their records stay queued, and update logs that. r is the result of an attempt
// to write a batch. s may be nil, and then nothing is logged.
func (b *blockedLogger) logIfRefused(r machine.Result, s *relayconfig.Settings, nowMS int64) {
	if s == nil || r.Target.Topic == s.FailedTopic || r.Target.Topic == s.CheckTopic {
		return
	}
	isRefusal := r.Outcome == machine.NoTopic || r.Outcome == machine.Refused
	loggedRecently := machine.IsInPeriod(nowMS, b.refusedMS, repeatAfterMS)
	if !isRefusal || loggedRecently {
		return
	}
	b.refusedMS = nowMS
	b.logger.Warn("a target does not exist or refuses copies; they go to the failed topic", "target", r.Target.Topic, "err", r.Err)
}
