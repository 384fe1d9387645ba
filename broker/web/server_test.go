package web

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// state is a broker that is ready and must not stop.
type state struct{}

func (state) Works(context.Context) Response { return Response{Yes: true, Text: "ok"} }

func (state) Serves(context.Context) Response {
	return Response{Yes: true, Text: "ready", JSON: map[string]bool{"ok": true}}
}

func (state) SafeToStop(context.Context) Response {
	return Response{Text: "not safe", JSON: map[string]string{"reason": "<script>"}}
}

// listen opens a port on this machine only, whatever the host in the address.
func listen(ctx context.Context, address string) (net.Listener, error) {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	var l net.ListenConfig
	return l.Listen(ctx, "tcp", "127.0.0.1:"+port)
}

// remoteListener makes its clients look like those of another machine.
type remoteListener struct{ net.Listener }

func (l remoteListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return remoteConn{c}, err
}

type remoteConn struct{ net.Conn }

func (remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 7), Port: 50000} }

// start opens a port. If the settings let other machines reach it, all clients seem to come from there.
func start(t *testing.T, settings config.Web) *Server {
	t.Helper()
	if settings.Loopback() {
		return startWith(t, settings, listen)
	}
	return startWith(t, settings, func(ctx context.Context, address string) (net.Listener, error) {
		l, err := listen(ctx, address)
		return remoteListener{l}, err
	})
}

func startWith(t *testing.T, settings config.Web, listen func(context.Context, string) (net.Listener, error)) *Server {
	t.Helper()
	registry := &metrics.Registry{}
	registry.Add(func(w *metrics.Writer) {
		w.Family("up", metrics.GaugeKind, "")
		w.Int(1)
	})
	s := New(Config{Settings: settings, Listen: listen, Metrics: registry, Health: state{}, Logger: slog.New(slog.DiscardHandler),
		Login: func(_ context.Context, user, password string) error {
			if user != "alice" || password != "secret" {
				return errors.New("wrong password")
			}
			return nil
		}})
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Stop(context.Background()) })
	s.SetConsole(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/panic" {
			panic("a bug")
		}
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			http.Error(w, err.Error(), http.StatusRequestEntityTooLarge)
			return
		}
		fmt.Fprintf(w, "console, TLS %t", r.TLS != nil)
	}))
	return s
}

// loopback and everywhere are settings of a port that only this machine can reach, and of one for all.
// See listen.
var loopback, everywhere = config.Web{Host: "127.0.0.1"}, config.Web{Host: "0.0.0.0"}

// secured gives the port a certificate and returns a client that trusts it.
func secured(s *Server) *http.Client {
	certificate := httptest.NewUnstartedServer(nil)
	certificate.StartTLS()
	defer certificate.Close()
	settings := certificate.TLS.Clone()
	settings.NextProtos = nil
	s.SetTLS(func() *tls.Config { return settings })
	return certificate.Client()
}

func address(s *Server) string {
	return net.JoinHostPort("127.0.0.1", fmt.Sprint(s.socket.Addr().(*net.TCPAddr).Port))
}

// get sends a request with these headers, and returns the status and the body.
func get(t *testing.T, c *http.Client, method, to string, headers ...string) (int, string, http.Header) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, to, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
		if headers[i] == "Host" {
			r.Host = headers[i+1]
		}
	}
	c.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	resp, err := c.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	defer c.CloseIdleConnections()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(body), resp.Header
}

func TestPaths(t *testing.T) {
	s := start(t, loopback)
	c := &http.Client{Transport: &http.Transport{}}
	for _, test := range []struct {
		method, path, accept string
		status               int
		body                 string
	}{
		{"GET", "/metrics", "", 200, "up 1\n"},
		{"GET", "/healthz", "", 200, "ok\n"},
		{"HEAD", "/readyz", "", 200, ""},
		{"GET", "/readyz", "application/json", 200, `{"ok":true}`},
		{"GET", "/safe-to-stop", "", 503, "not safe\n"},
		{"GET", "/safe-to-stop", "application/json", 503, `"reason"`},
		{"POST", "/metrics", "", 405, "only GET and HEAD"},
		{"DELETE", "/readyz", "", 405, "only GET and HEAD"},
		{"GET", "/topics?x=1", "", 200, "console, TLS false"},
		{"POST", "/anything", "", 200, "console, TLS false"},
		{"GET", "/panic", "", 500, "its log says more"},
	} {
		status, body, _ := get(t, c, test.method, s.URL()+test.path, "Accept", test.accept)
		if status != test.status || !strings.Contains(body, test.body) {
			t.Errorf("%s %s: %d %q, want %d %q", test.method, test.path, status, body, test.status, test.body)
		}
		if test.accept != "" && !json.Valid([]byte(body)) {
			t.Errorf("%s %s: %q is no JSON", test.method, test.path, body)
		}
	}
}

func TestForeignSitesAreRefused(t *testing.T) {
	c := &http.Client{Transport: &http.Transport{}}
	for _, test := range []struct {
		settings config.Web
		header   string
		allowed  string
		refused  string
	}{
		{loopback, "Host", "localhost localhost:80 LOCALHOST. a.localhost 127.0.0.1 127.1.2.3:9 [::1]:5 [::1] advertised.example proxy.example:443",
			"evil.example localhost.evil.example 127.0.0.1.evil.example evil 192.0.2.1 0.0.0.0 [::2]:1 evil.internal"},
		{everywhere, "Host", "localhost 192.0.2.1 [2001:db8::1]:9644 broker kafka-0.kafka.default.svc.cluster.local x.internal kafka.default.svc advertised.example Proxy.Example",
			"evil.example internal.evil.example evil.local.example"},
		{loopback, "Origin", "http://SELF", "http://evil.example null http://localhost https://SELF.evil.example x %"},
	} {
		test.settings.Hosts = []string{"proxy.example"}
		s := start(t, test.settings)
		s.SetNames("Advertised.example")
		check := func(values string, want int) {
			for value := range strings.FieldsSeq(values) {
				value = strings.Replace(value, "SELF", address(s), 1)
				for _, path := range []string{"/metrics", "/readyz"} {
					if status, body, _ := get(t, c, "GET", "http://"+address(s)+path, test.header, value); status != want {
						t.Errorf("%s with %s: %s: %d %q, want %d", path, test.header, value, status, body, want)
					}
				}
			}
		}
		check(test.allowed, http.StatusOK)
		check(test.refused, http.StatusForbidden)
	}
}

// On addresses that others can reach, the console needs HTTPS, and the rest does not.
func TestPublicPort(t *testing.T) {
	s := start(t, everywhere)
	plain := &http.Client{Transport: &http.Transport{}}
	if status, body, _ := get(t, plain, "GET", "http://"+address(s)+"/"); status != 403 || !strings.Contains(body, "ssl.keystore.location") {
		t.Errorf("the console without a certificate: %d %q", status, body)
	}
	safe := secured(s)
	if status, _, header := get(t, plain, "GET", "http://"+address(s)+"/a?b"); status != 307 || header.Get("Location") != "https://"+address(s)+"/a?b" {
		t.Errorf("the console by HTTP: %d to %q", status, header.Get("Location"))
	}
	if status, body, _ := get(t, plain, "POST", "http://"+address(s)+"/"); status != 403 {
		t.Errorf("a form by HTTP: %d %q", status, body)
	}
	if status, body, _ := get(t, safe, "GET", "https://"+address(s)+"/"); status != 200 || body != "console, TLS true" {
		t.Errorf("the console by HTTPS: %d %q", status, body)
	}
	for _, to := range []string{"http://", "https://"} {
		if status, body, _ := get(t, safe, "GET", to+address(s)+"/metrics"); status != 200 {
			t.Errorf("metrics by %s: %d %q", to, status, body)
		}
	}
}

func TestLogin(t *testing.T) {
	for _, settings := range []config.Web{loopback, everywhere} {
		settings.Login = true
		s := start(t, settings)
		c := secured(s)
		ask := func(scheme, path, user string) int {
			status, _, _ := get(t, c, "GET", (&url.URL{Scheme: scheme, Host: address(s), Path: path, User: url.UserPassword(user, "secret")}).String())
			return status
		}
		plain := 200
		if s.Public() {
			plain = 403
		}
		for _, path := range []string{"/metrics", "/readyz"} {
			if got := ask("https", path, "alice"); got != 200 {
				t.Errorf("%s with a login: %d", path, got)
			}
			if got := ask("https", path, "bob"); got != 401 {
				t.Errorf("%s with a wrong login: %d", path, got)
			}
			if got := ask("http", path, "alice"); got != plain {
				t.Errorf("%s with a login by plain HTTP, public %t: %d, want %d", path, s.Public(), got, plain)
			}
		}
		if got := ask("http", "/healthz", ""); got != 200 {
			t.Errorf("/healthz without a login: %d", got)
		}
	}
}

func TestTakenPort(t *testing.T) {
	first := start(t, config.Web{Host: "127.0.0.1", Port: 9644, AnyPort: true})
	second := start(t, config.Web{Host: "127.0.0.1", Port: 9644, AnyPort: true})
	if first.URL() == second.URL() {
		t.Errorf("two brokers have the same port: %s", first.URL())
	}
	configured := New(Config{Settings: config.Web{Host: "127.0.0.1", Port: first.socket.Addr().(*net.TCPAddr).Port}, Listen: listen, Logger: slog.New(slog.DiscardHandler)})
	err := configured.Start(t.Context())
	if err == nil || !strings.Contains(err.Error(), "metrics.listener cannot listen on "+address(first)) {
		t.Errorf("a configured port that is taken: %v", err)
	}
	if err := configured.Stop(t.Context()); err != nil {
		t.Error(err)
	}
	var off *Server
	if off.URL() != "" || off.Public() {
		t.Error("a port that is off has an address")
	}
}

// Whatever a client sends, it gets a response that says what is wrong, or the end of the connection.
func TestNonsense(t *testing.T) {
	s := start(t, loopback)
	for sent, want := range map[string]string{
		"GET / HTTP/1.1\r\nHost: localhost\r\nX: " + strings.Repeat("x", 2*maxHeaderBytes) + "\r\n\r\n":               "431 Request Header Fields Too Large",
		"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9999999\r\n\r\n" + strings.Repeat("x", 2*maxBodyBytes): "413 Request Entity Too Large",
		"GET / HTTP/1.1\r\n\r\n":                                              "400 Bad Request",
		"GET / HTTP/1.1\r\nHost: a b\r\n\r\n":                                 "400 Bad Request",
		"\x00\x00\x00\x16\x00\x12\x00\x03\r\n\r\n":                            "400 Bad Request",
		"\x16\x03\x01\x00\x00\r\n\r\n":                                        "400 Bad Request",
		"GET /metrics HTTP/1.0\r\n\r\n":                                       "200 OK",
		"GET http://evil.example/metrics HTTP/1.1\r\nHost: localhost\r\n\r\n": "403 Forbidden",
	} {
		c, err := net.Dial("tcp", address(s))
		if err != nil {
			t.Fatal(err)
		}
		c.SetDeadline(time.Now().Add(time.Minute))
		go func() { _, _ = io.WriteString(c, sent) }() // the server may close the connection before it has read all
		line, _ := bufio.NewReader(c).ReadString('\n')
		if !strings.Contains(line, want) {
			t.Errorf("%.60q: %q, want %s", sent, line, want)
		}
		c.Close()
	}
}

// Connections that wait for nothing do not keep others out.
func TestManyConnections(t *testing.T) {
	s := start(t, loopback)
	for range maxConnections + 20 {
		c, err := net.Dial("tcp", address(s))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	if status, body, _ := get(t, &http.Client{Transport: &http.Transport{}}, "GET", s.URL()+"/healthz"); status != 200 {
		t.Errorf("with many idle connections: %d %q", status, body)
	}
}

// A client that does not read its metrics keeps nobody else from getting all of them.
func TestSlowScrape(t *testing.T) {
	s := start(t, loopback)
	const samples = 200_000
	s.cfg.Metrics.Add(func(w *metrics.Writer) {
		w.Family("many", metrics.GaugeKind, "")
		labels := metrics.NewLabels("filler", strings.Repeat("x", 100))
		for range samples {
			w.IntOf(7, labels)
		}
	})
	slow, err := net.Dial("tcp", address(s))
	if err != nil {
		t.Fatal(err)
	}
	defer slow.Close()
	if _, err := io.WriteString(slow, "GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	if _, err := slow.Read(make([]byte, 1)); err != nil { // the response has begun
		t.Fatal(err)
	}
	status, body, _ := get(t, &http.Client{Transport: &http.Transport{}}, "GET", s.URL()+"/metrics")
	if n := strings.Count(body, "} 7\n"); status != 200 || n != samples {
		t.Errorf("status %d and %d samples, want %d", status, n, samples)
	}
}
