package cli

import (
	"strings"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/cli/client"
)

// summary says what a person needs after the start of a broker.
func summary(info broker.Info) string {
	lines := [][2]string{}
	for _, e := range info.Endpoints {
		address := e.Address()
		if e.SecurityProtocol != "PLAINTEXT" {
			address += " with " + e.SecurityProtocol
		}
		if len(info.Endpoints) > 1 {
			address += " (listener " + e.Name + ")"
		}
		lines = append(lines, [2]string{"Clients", address})
	}
	lines = append(lines, [2]string{"Data", strings.Join(info.Dirs, ", ")})
	if info.Console != "" {
		lines = append(lines, [2]string{"Console", info.Console})
	}
	lines = append(lines, [2]string{"Next", next(info)}, [2]string{"Stop", "Ctrl-C"})
	return "\nGracchus is ready.\n\n" + columns(lines) + "\n"
}

// next returns the command to try next, in another terminal.
func next(info broker.Info) string {
	for _, e := range info.Endpoints {
		if e.SecurityProtocol != "PLAINTEXT" {
			continue
		}
		if e.Address() == client.DefaultServer {
			return "gracchus produce greetings"
		}
		return "gracchus produce greetings --bootstrap-server " + e.Address()
	}
	return "gracchus doctor --bootstrap-server " + info.Endpoints[0].Address() + " --command-config client.properties"
}
