// Package loglevel gives the parts of a program loggers whose levels can change while it runs. The levels
// have the names and the order of log4j's.
package loglevel

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

// Root is the name of the root logger. Every logger without a level of its own uses the root's level.
const Root = "root"

// names are the levels that can be set, the lowest first.
var names = []struct {
	name  string
	level slog.Level
}{
	{"TRACE", slog.LevelDebug - 4}, {"DEBUG", slog.LevelDebug}, {"INFO", slog.LevelInfo},
	{"WARN", slog.LevelWarn}, {"ERROR", slog.LevelError}, {"FATAL", slog.LevelError + 4},
}

// Parse returns the level with a name.
func Parse(name string) (level slog.Level, ok bool) {
	for _, n := range names {
		if n.name == name {
			return n.level, true
		}
	}
	return 0, false
}

// levelVar holds the level that was set for one logger. If none was set, it holds the constant below.
type levelVar struct{ atomic.Int64 }

// inherited means that a logger has no level of its own.
const inherited = math.MinInt64

// Levels has the loggers of a program. It is safe for concurrent use.
type Levels struct {
	base    slog.Handler
	changes loglimit.Limit // limits the lines of LogChange

	mu      sync.Mutex
	loggers map[string]*levelVar
}

// New returns levels for loggers that write to base. Until a level is set, the level of base applies.
func New(base slog.Handler) *Levels {
	l := &Levels{base: base, loggers: map[string]*levelVar{}}
	l.findOrAdd(Root)
	return l
}

// find returns the level of a logger, or nil if there is no such logger.
func (l *Levels) find(name string) *levelVar {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.loggers[name]
}

func (l *Levels) findOrAdd(name string) *levelVar {
	l.mu.Lock()
	defer l.mu.Unlock()
	own := l.loggers[name]
	if own == nil {
		own = &levelVar{}
		own.Store(inherited)
		l.loggers[name] = own
	}
	return own
}

// Logger returns the logger with a name.
func (l *Levels) Logger(name string) *slog.Logger {
	return slog.New(handler{Handler: l.base, own: l.findOrAdd(name), root: l.findOrAdd(Root)})
}

// Fixed returns a logger that ignores the levels which are set here. Only the level of the base handler applies.
func (l *Levels) Fixed() *slog.Logger { return slog.New(l.base) }

// Set sets the level of a logger. It returns false if there is no such logger.
func (l *Levels) Set(name string, level slog.Level) bool {
	own := l.find(name)
	if own != nil {
		own.Store(int64(level))
	}
	return own != nil
}

// Unset gives a logger the level of the root again. It returns false if there is no such logger.
func (l *Levels) Unset(name string) bool {
	own := l.find(name)
	if own != nil {
		own.Store(inherited)
	}
	return own != nil
}

// LogChange logs, at a bounded rate, that the level of a logger was set or unset. It writes to the base handler directly, so
// the line appears even after a change to ERROR, and explains why the log has become quiet.
func (l *Levels) LogChange(name string) {
	own := l.find(name)
	if own == nil || !l.changes.Allow() {
		return
	}
	newLevel := handler{Handler: l.base, own: own, root: l.findOrAdd(Root)}.lowest()
	attributes := []any{"logger", name, "new_level", newLevel}
	if n := l.changes.Suppressed(); n > 0 {
		attributes = append(attributes, "not_logged_before", n)
	}
	l.Fixed().Info("a log level has changed", attributes...)
}

// Own returns the level that was set for a logger itself.
func (l *Levels) Own(name string) (level slog.Level, set bool) {
	own := l.find(name)
	if own == nil || own.Load() == inherited {
		return 0, false
	}
	return slog.Level(own.Load()), true
}

// Logger is the name of a logger and its level.
type Logger struct{ Name, Level string }

// All returns all loggers, sorted by name.
func (l *Levels) All() []Logger {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []Logger
	for name, own := range l.loggers {
		h := handler{Handler: l.base, own: own, root: l.loggers[Root]}
		all = append(all, Logger{Name: name, Level: h.lowest()})
	}
	slices.SortFunc(all, func(a, b Logger) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// handler filters by the logger's own level, or else by the root's. Only if neither is set does the base handler's level
// apply.
type handler struct {
	slog.Handler
	own, root *levelVar
}

func (h handler) Enabled(ctx context.Context, level slog.Level) bool {
	if least := h.own.Load(); least != inherited {
		return int64(level) >= least
	}
	if least := h.root.Load(); least != inherited {
		return int64(level) >= least
	}
	return h.Handler.Enabled(ctx, level)
}

func (h handler) lowest() string {
	for _, n := range names {
		if h.Enabled(context.Background(), n.level) {
			return n.name
		}
	}
	return "OFF"
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{Handler: h.Handler.WithAttrs(attrs), own: h.own, root: h.root}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{Handler: h.Handler.WithGroup(name), own: h.own, root: h.root}
}
