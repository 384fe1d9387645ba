package openfiles

import (
	"context"
	"errors"
	"log/slog"
	"syscall"

	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

// LimitLog returns a log handler that passes on only one warning or error about "too many open files" every 10 seconds
// (loglimit.Window), and adds advice to it. When the process runs out of file descriptors, every part of the broker fails at once,
// for each partition and each connection. The limit is therefore in the log handler, and not in each part.
func LimitLog(h slog.Handler) slog.Handler { return limitedHandler{h, &loglimit.Limit{Max: 1}} }

type limitedHandler struct {
	slog.Handler
	limit *loglimit.Limit
}

func (h limitedHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn && lacksDescriptors(r) {
		if !h.limit.Allow() {
			return nil
		}
		r = r.Clone()
		r.AddAttrs(slog.String("advice", advice), slog.Int("suppressed", h.limit.Suppressed()))
	}
	return h.Handler.Handle(ctx, r)
}

func (h limitedHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return limitedHandler{h.Handler.WithAttrs(attrs), h.limit}
}

func (h limitedHandler) WithGroup(name string) slog.Handler {
	return limitedHandler{h.Handler.WithGroup(name), h.limit}
}

const advice = "raise the limit of open files: ulimit -n, or LimitNOFILE of the service"

// lacksDescriptors reports whether a line is about EMFILE or ENFILE. It looks only at error values, not at texts.
// Otherwise a client could suppress log lines by putting the text into a name.
func lacksDescriptors(r slog.Record) (found bool) {
	r.Attrs(func(a slog.Attr) bool {
		err, _ := a.Value.Any().(error)
		found = errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
		return !found
	})
	return found
}
