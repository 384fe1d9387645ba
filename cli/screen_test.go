package cli

import (
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/config"
)

func TestScreen(t *testing.T) {
	var out strings.Builder
	s := &screen{out: &out, level: slog.LevelWarn, width: func() int { return 20 }}
	log := slog.New(s.handler())
	log.Info("hidden while the broker starts")
	s.progress("starting logs: 10 of 10000 are open")
	s.progress("starting logs")
	s.progress("starting logs")
	log.With("topic", "a b").Warn("odd \x1b[2J", "err", errors.New("x\ny"))
	s.print("ready\n")
	s.showLog(slog.LevelInfo)
	log.WithGroup("g").Info("stopping", "n", 1)
	log.Debug("hidden")
	got := regexp.MustCompile(`\d\d:\d\d:\d\d`).ReplaceAllString(out.String(), "TIME")
	want := "starting logs: 10 o\r\x1b[Kstarting logs\r\x1b[K" +
		"TIME WARN odd \\x1b[2J topic=\"a b\" err=\"x\\ny\"\n" +
		"ready\n" +
		"TIME stopping g.n=1\n"
	if got != want {
		t.Errorf("got\n%q, want\n%q", got, want)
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
		if got := summary(test.info); got != test.want {
			t.Errorf("got\n%s\nwant\n%s", got, test.want)
		}
	}
}
