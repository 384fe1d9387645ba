package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"

	"github.com/gracchus-mq/gracchus/security/authlimit"
)

// A request from another host needs HTTPS for passwords, and for the console unless OpenConsole is set. A request from this
// host does not.

// ErrStarting is the error of [Config.Login] while the broker does not know its users yet.
var ErrStarting = errors.New("the broker is starting and does not know its users yet")

// proxyHeaders are the headers by which proxies mark requests that they forward.
var proxyHeaders = []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Real-Ip", "Via"}

// isLocal reports whether a request comes from this host. A port that is not Public listens only on loopback. There every request
// counts as local, even one that a proxy has forwarded.
func (s *Server) isLocal(r *http.Request) bool { return !s.Public() || s.IsFromOwnHost(r) }

// IsFromOwnHost reports whether a request comes directly from this host. A loopback address is not enough, because a proxy on this
// host has one too. The Host header must also be a loopback name, and the request must have no header of a proxy.
func (s *Server) IsFromOwnHost(r *http.Request) bool {
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	forwarded := slices.ContainsFunc(proxyHeaders, func(name string) bool { return len(r.Header[name]) > 0 })
	return err == nil && client.Addr().IsLoopback() && isLoopbackName(hostOf(r.Host)) && !forwarded
}

// Trusts reports whether the console may serve a request without HTTPS and without a login. With OpenConsole, the operator has
// allowed that for all hosts.
func (s *Server) Trusts(r *http.Request) bool { return s.cfg.Settings.OpenConsole || s.isLocal(r) }

// Attempts returns the limit for failed authentications. The console shares it.
func (s *Server) Attempts() *authlimit.Limit { return &s.attempts }

// protected wraps a handler. It refuses requests that want to change something (readOnly), and requires authentication if
// metrics.listener.login is set.
func (s *Server) protected(h http.HandlerFunc) http.HandlerFunc {
	return readOnly(func(w http.ResponseWriter, r *http.Request) {
		if s.cfg.Settings.Login {
			if ok := s.authenticate(w, r); !ok {
				return
			}
		}
		h(w, r)
	})
}

// authenticate checks the credentials of a request. If it returns false, it has sent the response.
func (s *Server) authenticate(w http.ResponseWriter, r *http.Request) bool {
	if r.TLS == nil && !s.isLocal(r) {
		http.Error(w, "metrics.listener.login=true needs HTTPS on this address, so that nobody else reads the password", http.StatusForbidden)
		return false
	}
	if user, password, given := r.BasicAuth(); given {
		err := s.checkPassword(r.Context(), r.RemoteAddr, user, password)
		switch {
		case err == nil:
			return true
		case errors.Is(err, authlimit.ErrTooManyFailures):
			w.Header().Set("Retry-After", strconv.Itoa(int(authlimit.Window.Seconds())))
			http.Error(w, "there were too many failed authentications; try again in a minute", http.StatusTooManyRequests)
			return false
		}
	}
	w.Header().Set("WWW-Authenticate", `Basic realm="Gracchus", charset="UTF-8"`)
	http.Error(w, "authenticate with the name and the password of a user of this broker (PLAIN or SCRAM)", http.StatusUnauthorized)
	return false
}

// checkPassword checks a password within the limit for failures.
func (s *Server) checkPassword(ctx context.Context, client, user, password string) error {
	end, err := s.attempts.Begin(ctx, client)
	if err != nil {
		return err
	}
	result := authlimit.Failed
	defer func() { end(result) }()
	err = s.cfg.Login(ctx, user, password)
	switch {
	case err == nil:
		result = authlimit.Succeeded
	case errors.Is(err, ErrStarting):
		result = authlimit.Unchecked // not counted as a failure, because a readiness probe asks often during a start
	default:
		s.cfg.Logger.Warn("authentication at the HTTP port failed", "client", client, "user", fmt.Sprintf("%.100s", user), "err", err)
	}
	return err
}

// serveConsole passes a request to the console if it is trusted or uses HTTPS.
func (s *Server) serveConsole(w http.ResponseWriter, r *http.Request) {
	console := s.console.Load()
	needsHTTPS := r.TLS == nil && !s.Trusts(r)
	isReading := r.Method == http.MethodGet || r.Method == http.MethodHead
	servesHTTPS := s.tls.Load() != nil
	canRedirect := servesHTTPS && isReading && r.Host != ""
	switch {
	case needsHTTPS && canRedirect:
		http.Redirect(w, r, "https://"+r.Host+r.URL.RequestURI(), http.StatusTemporaryRedirect)
	case needsHTTPS:
		http.Error(w, "The console needs HTTPS for other machines: give the broker a certificate with ssl.keystore.location, "+
			"or open it as localhost on the broker's own machine.\n"+
			"For development, such as in a container, metrics.listener.console.open=true opens it to everybody who reaches this port.\n"+
			"/metrics, /healthz, /readyz and /safe-to-stop work without HTTPS.", http.StatusForbidden)
	case console == nil:
		w.Header().Set("Retry-After", "1")
		http.Error(w, "The console is not ready yet, because the broker is starting. /readyz says what it does.", http.StatusServiceUnavailable)
	default:
		(*console).ServeHTTP(w, r)
	}
}
