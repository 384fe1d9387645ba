package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

func resultsFile(docs string) string { return filepath.Join(docs, "performance", "results.json") }

// writeReport writes the generated parts of performance.md in the folder docs.
func writeReport(docs string, r *Results) error {
	file := filepath.Join(docs, "performance.md")
	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	text := string(content)
	for _, part := range [][2]string{{"results", resultsTable(r)}, {"order", orderTable(r)}, {"tiered", tieredResults(r)}, {"machines", machinesOf(r)}} {
		if text, err = between(text, part[0], part[1]); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
	}
	return os.WriteFile(file, []byte(text), 0o644)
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

// machinesOf names the machines and programs behind the table of results. For each machine but the first, it lists the scenarios.
func machinesOf(r *Results) string {
	var machines []string
	measured := map[string][]string{}
	all := headlines()
	for _, h := range peerHeadlines() {
		all = append(all, h.headline)
	}
	all = append(all, headline{scenario: "tiered"})
	for _, h := range all {
		m := r.of(h.scenario)
		if len(m.Cells) == 0 {
			continue
		}
		machine := fmt.Sprintf("%d cores of %s, %d GB; Go %s; Kafka %s on Java %s", m.Run.Cores, m.Run.CPU, m.Run.MemoryGB, m.Run.Go, m.Run.Kafka, m.Run.Java)
		if measured[machine] == nil {
			machines = append(machines, machine)
		}
		if !slices.Contains(measured[machine], h.scenario) {
			measured[machine] = append(measured[machine], h.scenario)
		}
	}
	var out strings.Builder
	for i, machine := range machines {
		if i > 0 {
			machine = fmt.Sprintf("for `%s`: %s", strings.Join(measured[machine], "`, `"), machine)
		}
		fmt.Fprintf(&out, "- %s\n", machine)
	}
	return out.String()
}

// runsOf lists the runs and the scenarios that each one measured.
func runsOf(r *Results) string {
	var runs []Run
	by := map[Run][]string{}
	for _, s := range scenarios() {
		m := r.of(s.name)
		if len(m.Cells) == 0 {
			continue
		}
		if !slices.Contains(runs, m.Run) {
			runs = append(runs, m.Run)
		}
		by[m.Run] = append(by[m.Run], s.name)
	}
	var out strings.Builder
	for _, run := range runs {
		fmt.Fprintf(&out, "- %s: %v\n", strings.Join(by[run], ", "), run)
	}
	return out.String()
}

// summary returns the text for the end of a run: the tables of the chosen scenarios, and the
// aims.
func summary(r *Results, chosen []scenario) string { return tables(r, chosen) + aimsTable(r) }

// tables returns the tables of the chosen scenarios.
func tables(r *Results, chosen []scenario) string {
	var out strings.Builder
	for _, s := range chosen {
		if len(r.of(s.name).Cells) > 0 {
			fmt.Fprintf(&out, "%s: %s\n\n%s\n", s.name, s.about, s.tables(r))
		}
	}
	return out.String()
}
