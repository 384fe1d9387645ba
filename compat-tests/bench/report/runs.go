package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/network"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
)

// RunsOf lists the runs that measured some scenarios. If a run has measured only a part of a scenario, its line names those cells.
func RunsOf(r *results.Results, chosen []runner.Scenario) string {
	var runs []results.Run
	measured := map[results.Run][]string{}
	for _, s := range chosen {
		m := r.Of(s.Name)
		inParts := slices.ContainsFunc(m.Cells, func(c results.Cell) bool { return m.RunOf(c) != m.Run })
		for _, c := range m.Cells {
			run := m.RunOf(c)
			if !m.HasSubject(results.Kafka) {
				run.Kafka = "" // the scenario has other peers
			}
			name := s.Name
			if inParts {
				name = fmt.Sprintf("%s (%s)", s.Name, c.Name)
			}
			runs = results.AppendNew(runs, run)
			measured[run] = results.AppendNew(measured[run], name)
		}
	}
	var out strings.Builder
	for _, run := range runs {
		fmt.Fprintf(&out, "- %s: %s\n", strings.Join(measured[run], ", "), describeRun(run))
	}
	return out.String()
}

func describeRun(r results.Run) string {
	java := "Java " + r.Java
	if r.Kafka != "" {
		java = "Kafka " + r.Kafka + " on " + java
	}
	text := fmt.Sprintf("%s, `scripts/bench %s`, Gracchus %s, %s, Go %s; %d cores of %s, %d GB, Linux %s",
		r.Date, r.Scale, r.Gracchus, java, r.Go, r.Cores, r.CPU, r.MemoryGB, r.Kernel)
	if r.TCP != "" {
		text += ", TCP " + r.TCP
	}
	if network.Paced(r.TCP) {
		text += "; **its TCP is paced: processor times of consuming vary by half**"
	}
	if r.Load > results.BusyLoad {
		text += fmt.Sprintf("; **the machine was busy with other things (load %.1f): these numbers are rough**", r.Load)
	}
	if r.Stolen > 0 {
		text += fmt.Sprintf("; **the host took up to %d %% of the processors' time: these numbers are rough**", r.Stolen)
	}
	return text
}
