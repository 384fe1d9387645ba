package server

import (
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/config"
)

func TestJSONLog(t *testing.T) {
	var format logFormat
	if err := format.Set("JSON"); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	slog.New(format.handler(&out, slog.LevelInfo)).Info("ready", "took", 19*time.Millisecond, "err", errors.New("a\nb"))
	var got map[string]any
	if err := json.Unmarshal([]byte(out.String()), &got); err != nil {
		t.Fatalf("%q: %v", out.String(), err)
	}
	if got["msg"] != "ready" || got["level"] != "INFO" || got["took"] != "19ms" || got["err"] != "a\nb" {
		t.Errorf("got %v", got)
	}
	if err := format.Set("xml"); err == nil || !strings.Contains(err.Error(), "text and json") {
		t.Errorf("xml: error %v, want one that names text and json", err)
	}
}

func TestProgram(t *testing.T) {
	for name, want := range map[string]string{
		"gracchus":                             "gracchus",
		"./gracchus":                           "./gracchus",
		"/home/ada/go-build/gracchus":          "/home/ada/go-build/gracchus",
		"/home/ada/my programs/gracchus":       "gracchus",
		"/usr/bin/kafka-server-start":          "gracchus",
		"/tmp/go-build12345/b001/exe/gracchus": "go run .",

		"/home/ada/.cache/go-build/0a/" + strings.Repeat("0a", 32) + "-d/gracchus": "go run .",
	} {
		if got := program(name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestSummary(t *testing.T) {
	for _, test := range []struct {
		info broker.Info
		want string
	}{
		{broker.Info{
			Endpoints: []config.Listener{{Name: "PLAINTEXT", SecurityProtocol: "PLAINTEXT", Host: "127.0.0.1", Port: 9092}},
			Dirs:      []string{"/home/ada/gracchus-data"}, Console: "http://127.0.0.1:9644",
		}, `
Gracchus is ready.

  Clients  127.0.0.1:9092
  Data     /home/ada/gracchus-data
  Console  http://127.0.0.1:9644
  Next     gracchus produce greetings
  Stop     Ctrl-C

`},
		{broker.Info{
			Endpoints: []config.Listener{
				{Name: "CLIENTS", SecurityProtocol: "SASL_SSL", Host: "kafka.example.com", Port: 9093},
				{Name: "BROKERS", SecurityProtocol: "SSL", Host: "::1", Port: 9094},
			},
			Dirs: []string{"/a", "/b"},
		}, `
Gracchus is ready.

  Clients  kafka.example.com:9093 with SASL_SSL (listener CLIENTS)
  Clients  [::1]:9094 with SSL (listener BROKERS)
  Data     /a, /b
  Next     gracchus doctor --bootstrap-server kafka.example.com:9093 --command-config client.properties
  Stop     Ctrl-C

`},
	} {
		if got := summary(test.info, "gracchus"); got != test.want {
			t.Errorf("got\n%s\nwant\n%s", got, test.want)
		}
	}
}
