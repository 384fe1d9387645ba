package main

import (
	"fmt"
	"slices"
	"strings"
)

func (r Run) machine() string {
	return fmt.Sprintf("%d cores of %s with %d GB", r.Cores, r.CPU, r.MemoryGB)
}

// machinesOf lists the machines on which scenarios were measured.
func machinesOf(measured ...Measured) string {
	var lines []string
	for _, m := range measured {
		for _, c := range m.Cells {
			lines = appendNew(lines, "- "+m.runOf(c).machine()+"\n")
		}
	}
	return strings.Join(lines, "")
}

// runsOf lists the runs that measured some scenarios. If a run has measured only a part of a scenario, its line names those cells.
func runsOf(r *Results, chosen []scenario) string {
	var runs []Run
	measured := map[Run][]string{}
	for _, s := range chosen {
		m := r.of(s.name)
		inParts := slices.ContainsFunc(m.Cells, func(c Cell) bool { return m.runOf(c) != m.Run })
		for _, c := range m.Cells {
			run := m.runOf(c)
			if !m.hasSubject(kafka) {
				run.Kafka = "" // the scenario has other peers
			}
			name := s.name
			if inParts {
				name = fmt.Sprintf("%s (%s)", s.name, c.Name)
			}
			runs = appendNew(runs, run)
			measured[run] = appendNew(measured[run], name)
		}
	}
	var out strings.Builder
	for _, run := range runs {
		fmt.Fprintf(&out, "- %s: %v\n", strings.Join(measured[run], ", "), run)
	}
	return out.String()
}

func appendNew[T comparable](list []T, item T) []T {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}
