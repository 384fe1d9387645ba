// Package control is the Unix socket by which commands reach a broker that runs on the same host.
package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/broker/internal/listener"
	"github.com/gracchus-mq/gracchus/broker/web"
	"github.com/gracchus-mq/gracchus/storage"
)

// controlSocket is the file name of the socket, which is in a log directory while the broker runs. Only the broker's user and
// root can connect to it. It serves HTTP for the commands "gracchus reload" and "gracchus status".
const controlSocket = "gracchus.sock"

// Config is what a Server needs.
type Config struct {
	Env          hostenv.Env
	Store        *storage.Store
	Health       web.Health
	ConsoleURL   func() string // returns the address of the broker's web console
	Certificates *listener.Certificates
}

// Server serves the commands that an administrator runs on this host.
type Server struct {
	server *http.Server
	served chan struct{} // closed when the server has ended
}

// Start opens the socket in the first log directory that has not failed. If it cannot, it logs a warning and returns nil:
// only the commands need the socket, and the broker runs without it.
func Start(cfg Config) *Server {
	if cfg.Env.ListenLocal == nil { // the environment offers no Unix sockets
		return nil
	}
	var path string
	for _, dir := range cfg.Store.Dirs() {
		if dir.Err == nil {
			path = filepath.Join(dir.Path, controlSocket)
			break
		}
	}
	socket, err := cfg.Env.ListenLocal(path)
	if err != nil {
		cfg.Env.Logger.Warn("gracchus reload and gracchus status cannot use the socket of this broker", "socket", path, "err", err)
		return nil
	}
	routes := http.NewServeMux()
	web.RouteHealth(routes, cfg.Health)
	routes.HandleFunc("GET /url", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, cfg.ConsoleURL()) })
	routes.HandleFunc("POST /certificates", func(w http.ResponseWriter, _ *http.Request) {
		if !cfg.Certificates.Loaded() {
			http.Error(w, "the broker is starting, and has not read its certificates yet", http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		renewals := cfg.Certificates.Renew()    // reads the TLS stores again
		_ = json.NewEncoder(w).Encode(renewals) // fails only if the command that sent the request has gone
	})
	s := &Server{
		server: &http.Server{
			Handler:     routes,
			ReadTimeout: 10 * time.Second,
			ErrorLog:    slog.NewLogLogger(cfg.Env.Logger.Handler(), slog.LevelDebug),
		},
		served: make(chan struct{}),
	}
	go func() {
		defer close(s.served)
		if err := s.server.Serve(socket); !errors.Is(err, http.ErrServerClosed) {
			cfg.Env.Logger.Warn("gracchus reload can no longer reach this broker", "socket", path, "err", err)
		}
	}()
	return s
}

// Stop finishes the running requests and closes the socket.
func (s *Server) Stop(ctx context.Context) error {
	err := s.server.Shutdown(ctx)
	if err != nil {
		err = errors.Join(err, s.server.Close())
	}
	<-s.served
	return err
}
