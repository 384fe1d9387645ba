package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The pages with generated parts, relative to the root of the repository.
const performancePage, sizingPage, readme = "docs/reference/performance.md", "docs/reference/sizing.md", "README.md"

// chartFile is the README's chart, relative to the root of the repository.
const chartFile = "docs/performance/chart.svg"

func resultsFile(root string) string {
	return filepath.Join(root, "docs", "performance", "results.json")
}

// writeReport writes the generated parts of the pages, and the chart.
func writeReport(root string, r *Results) error {
	all := comparisons(r, scenarios())
	for _, part := range []struct{ page, name, content string }{
		{performancePage, "results", headlineTable(all, append(headlines(), worst(all)...)) + "\n" + shortfalls(all)},
		{performancePage, "machines", machinesOf(r)},
		{performancePage, "outages", outageOverview(r.of(outages))},
		{performancePage, "mirrors", mirrorTable(r)},
		{performancePage, "range", rangeOf(all)},
		{sizingPage, "scale", scaleTables(r.of(atScale), scales()["full"])},
		{readme, "reasons", reasons(all, r.of(outages))},
		{readme, "losses", tallyAgainstKafka(all).losses() + "\n"},
	} {
		file := filepath.Join(root, part.page)
		old, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		text, err := between(string(old), part.name, part.content)
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			return err
		}
	}
	file := filepath.Join(root, chartFile)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, []byte(drawChart(chartRows(all, r.of(outages)))), 0o644)
}

// shownScenarios returns the scenarios that have rows on the performance page.
func shownScenarios() []string {
	var names []string
	for _, h := range headlines() {
		if !slices.Contains(names, h.scenario) {
			names = append(names, h.scenario)
		}
	}
	return append(names, outages, mirrorCopy, mirrorIdle)
}

// machinesOf names the machines and builds behind the performance page. For each but the first, it lists the scenarios.
func machinesOf(r *Results) string {
	var machines []string
	measured := map[string][]string{}
	disturbed := false
	for _, name := range shownScenarios() {
		m := r.of(name)
		for _, c := range m.Cells {
			run := m.runOf(c)
			disturbed = disturbed || run.Stolen > 0 || run.Load > busy
			machine := fmt.Sprintf("`scripts/bench %s` with Gracchus %s, Go %s and Java %s, on %d cores of %s with %d GB",
				run.Scale, run.Gracchus, run.Go, run.Java, run.Cores, run.CPU, run.MemoryGB)
			if measured[machine] == nil {
				machines = append(machines, machine)
			}
			if !slices.Contains(measured[machine], name) {
				measured[machine] = append(measured[machine], name)
			}
		}
	}
	var out strings.Builder
	for i, machine := range machines {
		if i > 0 {
			machine = fmt.Sprintf("for `%s`: %s", strings.Join(measured[machine], "`, `"), machine)
		}
		fmt.Fprintf(&out, "- %s\n", machine)
	}
	if disturbed {
		out.WriteString("\nOther work on the host may have disturbed some of these runs. `scripts/bench tables` names them.\n")
	}
	return out.String()
}

// shortfalls counts the figures that a peer wins, and the aims that are missed.
func shortfalls(all []comparison) string {
	lost := slices.DeleteFunc(ranked(all), func(c comparison) bool { return !c.lost() })
	open := slices.DeleteFunc(aims(), func(a aim) bool { return a.verdict(all) != missed })
	return fmt.Sprintf("A peer is ahead in %d of all %d figures. Gracchus misses %d of its %d [aims](../design/benchmark.md#method). `scripts/bench tables` lists both.\n",
		len(lost), len(ranked(all)), len(open), len(aims()))
}

// between replaces the text between two markers of a page.
func between(text, name, content string) (string, error) {
	begin := fmt.Sprintf("<!-- %s: written by scripts/bench report -->\n", name)
	end := fmt.Sprintf("<!-- end of %s -->\n", name)
	before, rest, found := strings.Cut(text, begin)
	_, after, ended := strings.Cut(rest, end)
	if !found || !ended {
		return "", fmt.Errorf("there are no lines %q and %q to write between", strings.TrimSpace(begin), strings.TrimSpace(end))
	}
	return before + begin + "\n" + content + "\n" + end + after, nil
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

// appendNew appends an item unless the list has it.
func appendNew[T comparable](list []T, item T) []T {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}
