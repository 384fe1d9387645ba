package server

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/doctor"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
)

// health is what a broker says about itself.
type health struct {
	url                 string         // of the broker's HTTP port; "" if it has none
	works, serves, safe healthResponse // the responses of /healthz, /readyz and /safe-to-stop
	noResponse          error          // why the broker has not responded; nil if it has
}

// healthResponse is one response, for people and as JSON.
type healthResponse struct {
	yes  bool
	text string
	json json.RawMessage
}

func (h health) exitCode(requireSafe bool) int {
	switch {
	case h.noResponse != nil:
		return exit.Unreachable
	case !h.works.yes || !h.serves.yes:
		return exit.NotReady
	case requireSafe && !h.safe.yes:
		return exit.Unsafe
	case len(h.restore()) > 0:
		return exit.RestorePending
	}
	return 0
}

// restore returns the problems that await the operator's decision after a restore from a backup. /readyz lists them.
func (h health) restore() []diagnose.Problem {
	var ready struct {
		Restore []diagnose.Problem `json:"restore"`
	}
	_ = json.Unmarshal(h.serves.json, &ready) // JSON of another shape has no such problems
	return ready.Restore
}

// text is the status for people.
func (h health) text() string {
	if h.noResponse != nil {
		return output.Printable(h.noResponse.Error()) + "\n"
	}
	where := "The broker on this machine"
	if h.url != "" {
		where = "The broker at " + h.url
	}
	answers := output.Columns([][2]string{
		{"works", h.works.describe("")},
		{"serves clients", h.serves.describe("not ready: ")},
		{"can stop safely", h.safe.describe("not safe to stop: ")},
	})
	return where + "\n" + answers + h.safe.details() + doctor.ReportText(doctor.Report{Problems: h.restore()})
}

// describe returns "yes", or "no" with the first line of the response. It removes prefix from that line.
func (a healthResponse) describe(prefix string) string {
	if a.yes {
		return "yes"
	}
	reason, _, _ := strings.Cut(a.text, "\n")
	return "no: " + strings.TrimPrefix(reason, prefix)
}

// details returns up to ten lines that follow the first line of a negative response.
func (a healthResponse) details() string {
	if a.yes {
		return ""
	}
	const most = 10
	var out strings.Builder
	lines := strings.Split(a.text, "\n")[1:]
	for _, line := range lines[:min(len(lines), most)] {
		fmt.Fprintf(&out, "    %s\n", output.Printable(line))
	}
	if more := len(lines) - most; more > 0 {
		fmt.Fprintf(&out, "    and %d more (see --json)\n", more)
	}
	return out.String()
}

func (h health) printJSON(out io.Writer) error {
	all := map[string]any{"url": h.url}
	if h.noResponse != nil {
		all["error"] = h.noResponse.Error()
	} else {
		all["healthz"] = h.works.json
		all["readyz"] = h.serves.json
		all["safe-to-stop"] = h.safe.json
	}
	return output.JSON(out, all)
}
