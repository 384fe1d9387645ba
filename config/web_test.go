package config

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func TestWeb(t *testing.T) {
	for given, want := range map[string]Web{
		"":                       {Host: "127.0.0.1", Port: 9644, AnyPort: true, ConsoleActions: true},
		"metrics.listener=OFF":   {Off: true},
		"metrics.listener=:9000": {Port: 9000},
		"metrics.listener=:1&metrics.listener.console.open=true":                                        {Port: 1, OpenConsole: true},
		"metrics.listener=[::1]:0":                                                                      {Host: "::1", ConsoleActions: true},
		"metrics.listener=localhost:1&metrics.listener.hosts=A.example, b&metrics.listener.login=false": {Host: "localhost", Port: 1, Hosts: []string{"a.example", "b"}},
	} {
		s, _, err := Load("", strings.FieldsFunc(given, func(r rune) bool { return r == '&' }))
		if err != nil {
			t.Errorf("%s: %v", given, err)
			continue
		}
		got := s.Broker().Web
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, want %+v", given, got, want)
		}
		if loopback := want.Host != ""; !want.Off && got.Loopback() != loopback {
			t.Errorf("%s: only this machine can reach it: %t", given, got.Loopback())
		}
	}
	for _, wrong := range []string{"9644", "http://localhost:9644", "localhost", "localhost:", "localhost:http", "localhost:65536", "::1:9644", "a b:1", "on"} {
		if _, _, err := Load("", []string{"metrics.listener=" + wrong}); err == nil || !strings.Contains(err.Error(), "metrics.listener: ") || !strings.Contains(err.Error(), "127.0.0.1:9644") {
			t.Errorf("metrics.listener=%s: %v", wrong, err)
		}
	}
	if _, _, err := Load("", []string{"metrics.listener.login=true"}); err == nil || !strings.Contains(err.Error(), "SCRAM") {
		t.Errorf("a login without users: %v", err)
	}
}

func TestConsoleActionsAreOnlyOnForALocalBrokerWithoutAFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte("zookeeper.connect=embedded\nlisteners=PLAINTEXT://127.0.0.1:9092\nlog.dirs=data\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		file, override string
		want           bool
	}{
		{"", "broker.id=1", true},
		{"", "listeners=PLAINTEXT://localhost:1", true},
		{"", "metrics.listener=127.0.0.1:1", true},
		{"", "metrics.listener.console.actions=false", false},
		{"", "listeners=PLAINTEXT://:9092", false},
		{"", "metrics.listener=:9644", false},
		{"", "metrics.listener.hosts=proxy.example", false},
		{file, "broker.id=1", false},
		{file, "metrics.listener.console.actions=true", true},
	} {
		s, _, err := Load(test.file, []string{test.override})
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Broker().Web.ConsoleActions; got != test.want {
			t.Errorf("%+v: %t", test, got)
		}
	}
}

// The port shares the certificate of a listener. Only a port for other machines has one of its own.
func TestWebTLS(t *testing.T) {
	keys := []string{"ssl.keystore.location=/k", "ssl.keystore.password=x"}
	for given, want := range map[string]string{
		"listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0": "SSL",
		"listeners=PLAINTEXT://127.0.0.1:0":                   "",
		"metrics.listener=:0":                                 metricsListener,
		"metrics.listener=127.0.0.1:0":                        "",
		"metrics.listener=off":                                "",
	} {
		s, report, err := Load("", append([]string{given}, keys...))
		if err != nil {
			t.Errorf("%s: %v", given, err)
			continue
		}
		b := s.Broker()
		if _, loaded := b.TLS[b.Web.TLS]; b.Web.TLS != want || loaded != (want != "") {
			t.Errorf("%s: the certificate is that of %q, want %q; there are %d", given, b.Web.TLS, want, len(b.TLS))
		}
		if ignored := len(report.Ignored) > 0; ignored != (want == "") {
			t.Errorf("%s: without effect: %q", given, report.Ignored)
		}
	}
	if s, _, err := Load("", []string{"metrics.listener=:0"}); err != nil || s.Broker().Web.TLS != "" {
		t.Errorf("without a key store: %v", err)
	}
}
