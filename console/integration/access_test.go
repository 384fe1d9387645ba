package integration

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// site is a whole broker whose HTTP port is configured for all addresses, and a browser.
type site struct {
	t        *testing.T
	url      string
	browser  *http.Client
	admin    *kadm.Client
	sasl     string // the address of the listener with SASL
	password string // of alice
}

// startSite starts a broker with the SCRAM user alice and the topic orders. Further properties are names and values in turn.
func startSite(t *testing.T, open string, further ...string) *site {
	t.Helper()
	properties := map[string]string{
		"broker.id": "1", "log.dirs": t.TempDir(), "zookeeper.connect": "embedded",
		"listeners": "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": "SCRAM-SHA-256",
		"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
		"metrics.listener": ":0", "metrics.listener.login": "true", "metrics.listener.console.open": open,
		"connection.failed.authentication.delay.ms": "0",
	}
	for i := 0; i < len(further); i += 2 {
		properties[further[i]] = further[i+1]
	}
	settings, _, err := config.Parse(properties)
	if err != nil {
		t.Fatal(err)
	}
	env := broker.HostEnv(slog.New(slog.DiscardHandler))
	listen := env.Listen
	env.Listen = func(ctx context.Context, _ string) (net.Listener, error) { return listen(ctx, "127.0.0.1:0") }
	b, err := broker.New(settings, env)
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Info().Endpoints[0].Address()), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("a secret order")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	jar, _ := cookiejar.New(nil) // never fails
	s := &site{t: t, url: b.Info().Console, sasl: b.Info().Endpoints[1].Address(), admin: kadm.NewClient(client), browser: &http.Client{
		Jar: jar, Transport: &http.Transport{DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	s.setPassword("secret")
	return s
}

// get returns the status and the body of a page. Headers are names and values in turn.
func (s *site) get(path string, headers ...string) (int, string) {
	s.t.Helper()
	r, err := http.NewRequestWithContext(s.t.Context(), "GET", s.url+path, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	return s.read(s.browser.Do(r))
}

func (s *site) read(resp *http.Response, err error) (int, string) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return resp.StatusCode, string(body)
}

func (s *site) logIn(password string) int {
	s.t.Helper()
	status, _ := s.read(s.browser.PostForm(s.url+"/login", url.Values{"user": {"alice"}, "password": {password}}))
	return status
}

// setPassword changes the password of alice, or deletes her if it is empty. It waits until the broker knows it.
func (s *site) setPassword(password string) {
	s.t.Helper()
	remove, upsert := []kadm.DeleteSCRAM{{User: "alice", Mechanism: kadm.ScramSha256}}, []kadm.UpsertSCRAM(nil)
	if password != "" {
		remove, upsert = nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}}
	}
	if altered, err := s.admin.AlterUserSCRAMs(s.t.Context(), remove, upsert); err != nil || !altered.Ok() {
		s.t.Fatal(err, altered.Error())
	}
	poll.Every(5*time.Millisecond).Until(s.t, "the broker knows the change of the password", func() bool {
		acceptsNew := password == "" || s.accepts(password)
		return acceptsNew && (s.password == "" || !s.accepts(s.password))
	})
	s.password = password
}

// accepts reports whether alice can authenticate as a Kafka client.
func (s *site) accepts(password string) bool {
	s.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(s.sasl), kgo.SASL(scram.Auth{User: "alice", Pass: password}.AsSha256Mechanism()))
	if err != nil {
		s.t.Fatal(err)
	}
	defer client.Close()
	return client.Ping(s.t.Context()) == nil
}

const ordersPage = "/messages?topic=orders"

func TestSessionEndsWithItsPassword(t *testing.T) {
	s := startSite(t, "false")
	for _, change := range [][2]string{{"secret", "another"}, {"another", ""}} {
		if status := s.logIn(change[0]); status != http.StatusSeeOther {
			t.Fatalf("login: %d", status)
		}
		if status, page := s.get(ordersPage); status != http.StatusOK || !strings.Contains(page, "alice") || !strings.Contains(page, "a secret order") {
			t.Fatalf("after the login: %d %s", status, text(page))
		}
		s.setPassword(change[1])
		if status, page := s.get(ordersPage); status != http.StatusSeeOther || strings.Contains(page, "a secret order") {
			t.Errorf("after the password has become %q: %d %s", change[1], status, text(page))
		}
	}
}

func TestWhoNeedsNoLogin(t *testing.T) {
	for open, forOthers := range map[string]int{"false": http.StatusForbidden, "true": http.StatusOK} {
		s := startSite(t, open)
		if status, page := s.get(ordersPage); status != http.StatusOK || !strings.Contains(page, "a secret order") {
			t.Errorf("open=%s, this machine: %d %s", open, status, text(page))
		}
		if status, page := s.get(ordersPage, "X-Forwarded-For", "192.0.2.7"); status != forOthers {
			t.Errorf("open=%s, another machine: %d %s", open, status, text(page))
		}
	}
}

func TestConsoleAndMetricsShareTheLimitOfGuesses(t *testing.T) {
	s := startSite(t, "false")
	for range 10 {
		if status, _ := s.get("/metrics", "Authorization", "Basic YWxpY2U6d3Jvbmc="); status != http.StatusUnauthorized { // alice:wrong
			t.Fatalf("a wrong password at /metrics: %d", status)
		}
	}
	if status := s.logIn("secret"); status != http.StatusTooManyRequests {
		t.Errorf("a login after ten guesses at /metrics: %d", status)
	}
}
