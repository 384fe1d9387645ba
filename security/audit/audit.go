// Package audit writes the audit log. It has two kinds of lines:
//
//   - A "change" says who has changed the cluster, or has tried to, and has the old and the new values.
//   - A "decision" of the authorizer says who was denied which operation, and on request also what was allowed.
//
// A line contains names that clients choose. A name with unprintable characters is quoted, so that it cannot look like
// another line or another field.
package audit

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// Config says where the audit log goes and what it records.
type Config struct {
	File     string // is appended to; "" means that the lines go to the broker's log
	MaxBytes int64  // while File has this size, the lines go to the broker's log; 0 means no limit
	// IsFileOptional lets Open succeed although File cannot be opened. The lines go to the broker's log until it can.
	IsFileOptional bool
	Allowed        bool         // also log allowed operations
	BrokerLog      *slog.Logger // the log of the broker, for decisions
	// ChangeLog is the log of the broker, for changes and errors. Levels that clients set must not apply to it. nil means BrokerLog.
	ChangeLog *slog.Logger
	// Level returns the log level that an operator has set for decisions at run time, if any. Such a level overrides
	// Allowed: INFO logs denied operations, DEBUG also allowed ones, and a level above INFO none. Level may be nil.
	Level func() (level slog.Level, set bool)
}

// maxLines is the most decisions within loglimit.Window that are written to a separate audit file. If the lines go to the
// broker's log, the lower default of loglimit applies.
const maxLines = 10_000

// Log is the audit log. It is safe for concurrent use.
type Log struct {
	logsAllowed bool
	level       func() (slog.Level, bool)
	file        *file // nil if there is none
	toFile      output
	toBrokerLog output
	budgets     budgets
}

type output struct {
	decisions     *slog.Logger
	decisionLimit loglimit.Limit
	changes       *slog.Logger
}

// Open opens the log. The caller closes it.
func Open(cfg Config) (*Log, error) {
	l := &Log{logsAllowed: cfg.Allowed, level: cfg.Level}
	l.toBrokerLog.decisions = cfg.BrokerLog
	l.toBrokerLog.changes = cmp.Or(cfg.ChangeLog, cfg.BrokerLog)
	l.budgets.report = l.reportMissing
	if cfg.File == "" {
		return l, nil
	}
	var err error
	l.file, err = openFile(cfg.File, cfg.MaxBytes, !cfg.IsFileOptional, l.toBrokerLog.changes)
	if err != nil {
		return nil, err
	}
	l.toFile.decisions = slog.New(slog.NewTextHandler(queueWriter{l.file, maxQueuedForDecisions}, nil))
	l.toFile.changes = slog.New(slog.NewTextHandler(queueWriter{l.file, maxQueuedForChanges}, nil))
	l.toFile.decisionLimit.Max = maxLines
	return l, nil
}

// Close reports the missing lines, and writes the queued ones. Later lines are lost.
func (l *Log) Close() {
	l.budgets.close()
	if l.file != nil {
		l.file.running.Stop()
	}
}

func (l *Log) output() *output {
	if l.file == nil || l.file.unusable.Load() {
		return &l.toBrokerLog
	}
	return &l.toFile
}

// CopyToFile writes a line to the file, if there is a usable one. It is for the actions of the console, which the broker's
// log has anyway. A nil Log writes nothing.
func (l *Log) CopyToFile(level slog.Level, message string, attrs ...any) {
	if l != nil && l.output() == &l.toFile {
		l.toFile.changes.Log(context.Background(), level, message, attrs...)
	}
}

// Event is an operation that a client has asked for.
type Event struct {
	Allowed   bool
	Principal protocol.Principal
	Host      string
	Listener  string
	Operation acl.Operation
	Type      acl.ResourceType
	Name      string // of the resource
	API       protocol.APIKey
	ClientID  string
}

// Wants reports whether the log records allowed operations (if allowed is true) or denied ones (if it is false).
// A nil Log records nothing.
func (l *Log) Wants(allowed bool) bool {
	if l == nil {
		return false
	}
	denied := !allowed
	if l.level != nil {
		if level, set := l.level(); set {
			if denied {
				return level <= slog.LevelInfo
			}
			return level <= slog.LevelDebug
		}
	}
	return denied || l.logsAllowed
}

// Record writes an event, unless there are too many. The next line that is written says how many were dropped.
func (l *Log) Record(e *Event) {
	if !l.Wants(e.Allowed) {
		return
	}
	out := l.output()
	if !out.decisionLimit.Allow() {
		return
	}
	what := "denied"
	if e.Allowed {
		what = "allowed"
	}
	attrs := []slog.Attr{
		slog.String("principal", short(e.Principal.String())),
		slog.String("host", e.Host),
		slog.String("operation", e.Operation.String()),
		slog.String("resource", e.Type.String()+":"+short(e.Name)),
		slog.String("api", e.API.String()),
		slog.String("client", short(e.ClientID)),
		slog.String("listener", e.Listener),
	}
	if missing := out.decisionLimit.Suppressed(); missing > 0 {
		attrs = append(attrs, slog.Int("missing_before", missing))
	}
	out.decisions.LogAttrs(context.Background(), slog.LevelInfo, what, attrs...)
}

const maxText = 300

func short(name string) string { return text.Truncate(name, maxText) }
