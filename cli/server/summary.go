package server

import (
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/cluster/dialer"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// summary is what a person needs after the start of a broker.
type summary struct {
	clients []string // the address of each listener
	data    string
	console string // "" if it is off
	next    string // a command to try in another terminal
}

// newSummary describes a running broker. program is what a person types to run this program.
func newSummary(info broker.Info, cfg *config.Broker, program string) summary {
	s := summary{data: strings.Join(info.Dirs, ", "), console: info.Console, next: nextStep(info, cfg, program)}
	for _, e := range info.Endpoints {
		address := e.Address()
		if e.SecurityProtocol != "PLAINTEXT" {
			address += " with " + e.SecurityProtocol
		}
		if len(info.Endpoints) > 1 {
			address += " (listener " + e.Name + ")"
		}
		s.clients = append(s.clients, address)
	}
	return s
}

func (s summary) text() string {
	var lines [][2]string
	for _, address := range s.clients {
		lines = append(lines, [2]string{"Clients", address})
	}
	lines = append(lines, [2]string{"Data", s.data})
	if s.console != "" {
		lines = append(lines, [2]string{"Console", s.console})
	}
	lines = append(lines, [2]string{"Next", s.next}, [2]string{"Stop", "Ctrl-C"})
	return "\nGracchus is ready.\n\n" + output.Columns(lines) + "\n"
}

// log writes the summary as one event, because programs may read the log too.
func (s summary) log(logger *slog.Logger) {
	attributes := []any{"clients", strings.Join(s.clients, ", "), "data", s.data}
	if s.console != "" {
		attributes = append(attributes, "console", s.console)
	}
	attributes = append(attributes, "next", s.next)
	logger.Info("how to use this broker", attributes...)
}

// nextStep returns a command that works as it is. If the broker may refuse a record, that is "status": it uses the socket in
// log.dirs, so it needs no password, no certificate and no HTTP port.
func nextStep(info broker.Info, cfg *config.Broker, program string) string {
	address, isOpen := openAddress(info, cfg)
	if !isOpen || !takesFirstRecord(cfg) {
		return program + " status --override " + text.ShellWord("log.dirs="+strings.Join(info.Dirs, ","))
	}
	produce := "echo hello | " + program + " produce greetings"
	if address == dialer.DefaultServer && os.Getenv(connect.ServersVariable) == "" {
		return produce
	}
	return produce + " --bootstrap-server " + text.ShellWord(address)
}

// openAddress returns the address of a listener for clients that has no TLS and no authentication.
func openAddress(info broker.Info, cfg *config.Broker) (address string, found bool) {
	for _, e := range info.Endpoints {
		if e.SecurityProtocol == "PLAINTEXT" && e.Name != cfg.ControlPlane {
			return e.Address(), true
		}
	}
	return "", false
}

// takesFirstRecord reports whether anybody can write a record without a key to a new topic, even if no other broker runs.
func takesFirstRecord(cfg *config.Broker) bool {
	needsOtherBrokers := cfg.Topics.DefaultReplicationFactor > 1 || cfg.Log.MinInsyncReplicas > 1
	return cfg.Topics.AutoCreate && !cfg.Authorizer.Enabled && !cfg.Log.Compact && !needsOtherBrokers
}

// goRun matches the places where "go run" keeps a program: its work folder, as in /tmp/go-build123/b001/exe/gracchus, and the
// build cache, as in .../HASH-d/gracchus.
var goRun = regexp.MustCompile(`/go-build\d+/b\d+/exe/[^/]+$|/[0-9a-f]{64}-d/[^/]+$`)

// program returns what a person must type to run this program again. name is os.Args[0]; the program may not be in the PATH.
func program(name string) string {
	switch {
	case goRun.MatchString(name):
		return "go run ."
	case filepath.Base(name) == "gracchus" && !strings.ContainsAny(name, " \t'\"\\$"):
		return name
	}
	// The program runs under another name, such as that of one of Kafka's scripts, or its path would need quotes in a shell.
	return "gracchus"
}
