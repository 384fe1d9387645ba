package txn

import (
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

// timedOutTransaction is a transaction that was still open after its timeout.
type timedOutTransaction struct {
	logValue           // the transaction's stored state before the abort: its producer, timeout, start and partitions
	at       time.Time // when the timeout was noticed
}

// timeoutLog logs the transactions that time out, at a limited rate. Safe for concurrent use.
type timeoutLog struct {
	logger *slog.Logger
	lines  loglimit.Limit
}

// loggedPartitions is the most partitions that the log line of a transaction names.
const loggedPartitions = 5

func (l *timeoutLog) log(id string, t *timedOutTransaction) {
	if !l.lines.Allow() {
		return
	}
	l.logger.Info("aborting a transaction that has timed out; its producer is fenced",
		"transactional_id", loglimit.Shorten(id), "producer", t.producerID, "epoch", t.epoch,
		"timeout", time.Duration(t.timeoutMS)*time.Millisecond, "open", time.Duration(t.at.UnixMilli()-t.startMS)*time.Millisecond,
		"partitions", len(t.partitions), "first", t.partitions[:min(len(t.partitions), loggedPartitions)])
}

func (l *timeoutLog) logSuppressed() {
	if n := l.lines.Suppressed(); n > 0 {
		l.logger.Info("suppressed lines about transactions that have timed out, because there were too many", "lines", n)
	}
}
