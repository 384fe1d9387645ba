package main

import (
	"fmt"
	"slices"
	"strings"
)

// withOwnTable returns the scenarios that have a table of their own on the performance page.
func withOwnTable() []string {
	return []string{outages, mirrorCopy, mirrorIdle}
}

// shownScenarios returns the scenarios that have rows on the performance page.
func shownScenarios() []string {
	var names []string
	for _, h := range headlines() {
		names = appendNew(names, h.scenario)
	}
	return append(names, withOwnTable()...)
}

// isShown reports whether a cell of a scenario has a row on the performance page.
func isShown(scenario, cell string) bool {
	if slices.Contains(withOwnTable(), scenario) {
		return true
	}
	return slices.ContainsFunc(headlines(), func(h headline) bool {
		return h.scenario == scenario && (h.cell == cell || h.cell == withSetting(cell, fullValidation))
	})
}

// machinesOf names the machines and builds behind the rows of the performance page. For each but the first, it lists the scenarios.
func machinesOf(r *Results) string {
	var machines, disturbed []string
	measured := map[string][]string{}
	for _, name := range shownScenarios() {
		m := r.of(name)
		for _, c := range m.Cells {
			if !isShown(name, c.Name) {
				continue
			}
			run := m.runOf(c)
			if run.Stolen > 0 || run.Load > busy {
				disturbed = appendNew(disturbed, name)
			}
			machine := fmt.Sprintf("`scripts/bench %s` with Gracchus %s, Go %s and Java %s, on %d cores of %s with %d GB",
				run.Scale, run.Gracchus, run.Go, run.Java, run.Cores, run.CPU, run.MemoryGB)
			machines = appendNew(machines, machine)
			measured[machine] = appendNew(measured[machine], name)
		}
	}
	var out strings.Builder
	for i, machine := range machines {
		if i > 0 {
			machine = fmt.Sprintf("for `%s`: %s", strings.Join(measured[machine], "`, `"), machine)
		}
		fmt.Fprintf(&out, "- %s\n", machine)
	}
	if len(disturbed) > 0 {
		fmt.Fprintf(&out, "\nOther work on the host may have disturbed `%s`.\n", strings.Join(disturbed, "`, `"))
	}
	return out.String()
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
