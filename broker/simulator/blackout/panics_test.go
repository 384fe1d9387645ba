package blackout

import (
	"context"
	"log/slog"
)

// panicWatcher records the panics that a broker survives. It only logs them, and a client's retry would hide them.
type panicWatcher struct{ site *site }

func (w panicWatcher) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelError
}
func (w panicWatcher) WithAttrs([]slog.Attr) slog.Handler { return w }
func (w panicWatcher) WithGroup(string) slog.Handler      { return w }

func (w panicWatcher) Handle(_ context.Context, r slog.Record) error {
	for a := range r.Attrs {
		if a.Key == "panic" {
			w.site.Violation("%s: %s: %v", brokerPanics, r.Message, a.Value)
		}
	}
	return nil
}
