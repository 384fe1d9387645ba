package server

import (
	"context"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

func (s *Server) logsRequests() bool {
	return s.cfg.RequestLog != nil && s.cfg.RequestLog.Enabled(context.Background(), slog.LevelDebug)
}

// logRequest logs a request after its handler has returned. The body is not logged: it has records and passwords. The broker's
// requests to itself are left out.
func (c *conn) logRequest(began time.Time, h protocol.RequestHeader, size int) {
	if c.listener.Internal {
		return
	}
	c.srv.cfg.RequestLog.LogAttrs(context.Background(), slog.LevelDebug, "request",
		slog.String("api", h.Key.String()),
		slog.Int("version", int(h.Version)),
		slog.Int("correlation", int(h.CorrelationID)),
		slog.String("client_id", string(h.ClientID)),
		slog.String("client", c.net.RemoteAddr().String()),
		slog.String("listener", c.listener.Name),
		slog.String("principal", c.peer.principal.String()),
		slog.Int("bytes", size),
		slog.Duration("took", time.Since(began)))
}
