package web

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime/debug"
)

// handler returns the handler of all HTTP requests: metrics, health checks and the web console.
func (s *Server) handler() http.Handler {
	mux := http.NewServeMux()
	// s.protected demands a login if the settings ask for one.
	mux.Handle("/metrics", s.protected(s.serveMetrics))
	mux.Handle("/healthz", readOnly(serve(s.cfg.Health, Health.Works)))
	mux.Handle("/readyz", s.protected(serve(s.cfg.Health, Health.Serves)))
	mux.Handle("/safe-to-stop", s.protected(serve(s.cfg.Health, Health.SafeToStop)))
	mux.HandleFunc("/", s.serveConsole)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer s.recover(w, r)
		// The port accepts both HTTP and HTTPS. This package therefore handles TLS below net/http, which leaves r.TLS empty.
		r.TLS = tlsState(r)
		h := w.Header()
		// These headers and checkSite protect against other web sites that the user's browser has open.
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Referrer-Policy", "same-origin")
		if why := s.checkSite(r); why != "" {
			http.Error(w, why, http.StatusForbidden)
			return
		}
		h.Set(IdentityHeader, string(s.cfg.Identity)) // lets "gracchus status" tell the brokers of one host apart
		if ok := readBody(w, r); !ok {
			return
		}
		c := connOf(r)
		// The number of running requests is limited. Health probes are exempt, so that a busy broker does not look broken.
		isProbe := r.URL.Path == "/healthz" || r.URL.Path == "/readyz"
		if admitted := s.connections.beginRequest(c, isProbe); !admitted {
			h.Set("Retry-After", "1")
			http.Error(w, "too many requests are running; try again later", http.StatusServiceUnavailable)
			return
		}
		defer s.connections.endRequest(c)
		mux.ServeHTTP(w, r)
	})
}

// readBody reads the whole body into memory, so that no handler waits for a client that is slow to send it. If
// it returns false, it has sent the response.
func readBody(w http.ResponseWriter, r *http.Request) bool {
	if r.Body == http.NoBody {
		return true
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBodyBytes))
	switch {
	case errors.As(err, new(*http.MaxBytesError)):
		http.Error(w, fmt.Sprintf("the body of a request may have at most %d bytes", maxBodyBytes), http.StatusRequestEntityTooLarge)
	case err != nil:
		http.Error(w, "the body of the request is incomplete", http.StatusBadRequest)
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	return err == nil
}

// recover responds to a request whose handler has panicked.
func (s *Server) recover(w http.ResponseWriter, r *http.Request) {
	p := recover()
	if p == nil {
		return
	}
	if p == http.ErrAbortHandler {
		panic(p) // the handler wants net/http to abort the response
	}
	s.cfg.Logger.Error("an HTTP request has failed",
		"method", r.Method, "path", r.URL.Path, "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
	http.Error(w, "the broker could not respond because of an error in its program; its log says more", http.StatusInternalServerError)
}

// readOnly accepts only GET and HEAD, and forbids caching the response.
func readOnly(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, fmt.Sprintf("%s does not take %s, only GET and HEAD", r.URL.Path, r.Method), http.StatusMethodNotAllowed)
			return
		}
		w.Header().Set("Cache-Control", "no-store")
		h(w, r)
	}
}
