package web

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// A page of another site can name this broker in two ways. It can send requests across sites, which
// browsers mark with an Origin. Or its author can let a name of his own point to this machine. Then the
// browser takes the page and this port for one site, and only the Host header tells them apart.
//
// Addresses are no such names. Neither are names that nobody else can register: those without a dot, and
// those of private networks.

// privateDomains are the ends of names that the public name service does not have.
var privateDomains = []string{".localhost", ".local", ".internal", ".svc"}

// SetNames sets the names of this broker by which browsers and Prometheus may address the port. The
// configured ones are added.
func (s *Server) SetNames(names ...string) {
	known := map[string]bool{}
	for _, name := range slices.Concat(names, s.cfg.Settings.Hosts, []string{s.cfg.Settings.Host, "localhost"}) {
		known[plainName(name)] = true
	}
	s.names.Store(&known)
}

func plainName(host string) string { return strings.ToLower(strings.TrimSuffix(host, ".")) }

// checkSite returns why a request is refused, or "".
func (s *Server) checkSite(r *http.Request) string {
	// Only clients without a browser send no Host.
	if r.Host != "" && !s.isOwnName(hostOf(r.Host)) {
		return fmt.Sprintf("%q is not a name of this broker. If it is one, add it to metrics.listener.hosts", r.Host)
	}
	for _, origin := range r.Header.Values("Origin") {
		if u, err := url.Parse(origin); err != nil || u.Host == "" || !strings.EqualFold(u.Host, r.Host) {
			return fmt.Sprintf("the request comes from a page of another site, %q", origin)
		}
	}
	return ""
}

// hostOf removes the port.
func hostOf(hostport string) string {
	if host, _, err := net.SplitHostPort(hostport); err == nil {
		return host
	}
	return strings.TrimSuffix(strings.TrimPrefix(hostport, "["), "]")
}

func (s *Server) isOwnName(host string) bool {
	host = plainName(host)
	if (*s.names.Load())[host] || isLoopbackName(host) {
		return true
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return s.Public()
	}
	return s.Public() && (!strings.Contains(host, ".") ||
		slices.ContainsFunc(privateDomains, func(end string) bool { return strings.HasSuffix(host, end) }))
}

// isLoopbackName reports whether a host always means the client's own machine.
func isLoopbackName(host string) bool {
	host = plainName(host)
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback() || host == "localhost" || strings.HasSuffix(host, ".localhost")
}
