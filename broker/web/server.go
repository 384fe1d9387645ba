package web

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/security/authlimit"
)

const (
	// maxHeaderBytes and maxBodyBytes bound a request. The forms of the console are small.
	maxHeaderBytes = 32 << 10
	maxBodyBytes   = 32 << 10

	headerTimeout  = 10 * time.Second
	requestTimeout = 30 * time.Second
	idleTimeout    = 2 * time.Minute
	// closeTimeout is how long Stop waits for the requests that are still being served.
	closeTimeout = time.Second

	// lastPort is the highest port that is tried if no address is configured.
	lastPort = 9743
)

// Config has what the port needs.
type Config struct {
	Settings config.Web
	Identity Identity
	// Listen opens a socket at host:port.
	Listen  func(ctx context.Context, address string) (net.Listener, error)
	Metrics *metrics.Registry
	Health  Health
	// Producers tells large scrapes when to slow down in favour of producers. With nil, scrapes run at full speed.
	Producers *pacing.Producers
	// Login checks the password of a user. It is used if metrics.listener.login is set.
	Login  func(ctx context.Context, user, password string) error
	Logger *slog.Logger
}

// Server is the broker's HTTP port for metrics, health checks and the console. Its methods are safe for concurrent use. If the port
// is turned off, the *Server is nil, and the methods Public and URL accept that.
type Server struct {
	cfg         Config
	http        *http.Server
	socket      net.Listener
	serving     chan struct{} // closed when the last goroutine of Start has ended
	scrapes     *budget.Slots // limits the scrapes that are being served
	connections *connections
	attempts    authlimit.Limit // limits the attempts to log in

	// SetTLS, SetConsole and SetNames set these while the server runs.
	tls     atomic.Pointer[func() *tls.Config]
	console atomic.Pointer[http.Handler]
	names   atomic.Pointer[map[string]bool] // the host names by which clients may address the port
}

// New returns the port. It opens nothing.
func New(cfg Config) *Server {
	s := &Server{cfg: cfg, serving: make(chan struct{}), scrapes: budget.NewSlots(maxScrapes), connections: newConnections()}
	s.SetNames()
	s.http = &http.Server{
		Handler:           s.handler(),
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       requestTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ConnState:         s.connections.changed,
		ConnContext:       withConn,
		ErrorLog:          slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelDebug), // what clients do wrong
	}
	return s
}

// Start opens the port.
func (s *Server) Start(ctx context.Context) (err error) {
	s.socket, err = s.listen(ctx)
	if err != nil {
		return err
	}
	if s.Public() && s.cfg.Settings.OpenConsole {
		s.cfg.Logger.Warn("everybody who reaches the HTTP port can use the console without HTTPS, because metrics.listener.console.open is "+
			"true; use this only for development", "address", s.socket.Addr().String())
	}
	go func() {
		defer close(s.serving)
		if err := s.http.Serve(&listener{s.socket, s}); !errors.Is(err, http.ErrServerClosed) {
			s.cfg.Logger.Error("the HTTP port for metrics and the console has failed; restart the broker to open it again", "err", err)
		}
	}()
	return nil
}

// listen opens the socket. Without a configured address (AnyPort), it takes the next free port.
func (s *Server) listen(ctx context.Context) (net.Listener, error) {
	settings := s.cfg.Settings
	for {
		socket, err := s.cfg.Listen(ctx, settings.Address())
		if err == nil {
			return socket, nil
		}
		if !settings.AnyPort || !errors.Is(err, syscall.EADDRINUSE) {
			return nil, cannotListen(settings.Address(), err)
		}
		settings.Port++
		if settings.Port > lastPort {
			settings.Port = 0 // the kernel chooses one
		}
	}
}

func cannotListen(address string, err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err // the message below names the address already
	}
	hint := ""
	if errors.Is(err, syscall.EADDRINUSE) {
		hint = " (does another program listen there? Without metrics.listener, the broker takes the next free port)"
	}
	return fmt.Errorf("metrics.listener cannot listen on %s%s: %w", address, hint, err)
}

// Stop closes the port.
func (s *Server) Stop(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	if err := s.http.Shutdown(bounded); err != nil {
		s.http.Close() // ends the requests that are left
	}
	if s.socket != nil { // otherwise Start has not begun to serve
		<-s.serving
	}
	return nil
}

// SetTLS gives the port a certificate. The port calls configuration for each connection, to get the current one. Before the first
// call of SetTLS, the port speaks only plain HTTP.
func (s *Server) SetTLS(configuration func() *tls.Config) { s.tls.Store(&configuration) }

// SetConsole sets the handler of the console, which serves all paths except those of metrics and health. The handler gets a request
// without HTTPS only if it comes from this host, or if the console is open to all (see [Server.Trusts]).
func (s *Server) SetConsole(h http.Handler) { s.console.Store(&h) }

// Public reports whether other hosts can reach the port.
func (s *Server) Public() bool { return s != nil && !s.cfg.Settings.Loopback() }

// URL returns the address of the console, or "" if the port is off.
func (s *Server) URL() string {
	if s == nil || s.socket == nil {
		return ""
	}
	scheme := "http"
	host := s.cfg.Settings.Host
	port := strconv.Itoa(s.cfg.Settings.Port)
	if tcp, ok := s.socket.Addr().(*net.TCPAddr); ok {
		port = strconv.Itoa(tcp.Port) // Start may have taken another port than the configured one
	}
	// Other hosts must use HTTPS, unless the console is open to all. HTTPS works only once the port has a certificate.
	if s.Public() && s.tls.Load() != nil && !s.cfg.Settings.OpenConsole {
		scheme = "https"
	}
	if (config.Listener{Host: host}).Everywhere() { // a wildcard such as 0.0.0.0 is of no use in a URL
		host = "localhost" // without HTTPS, the console may refuse other names
		if name, err := os.Hostname(); err == nil && scheme == "https" {
			host = name
		}
	}
	return scheme + "://" + net.JoinHostPort(host, port)
}
