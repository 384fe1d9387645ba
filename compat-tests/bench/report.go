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

func resultsFile(root string) string {
	return filepath.Join(root, "docs", "performance", "results.json")
}

// writeReport writes the generated parts of the pages.
func writeReport(root string, r *Results) error {
	all := comparisons(r, scenarios())
	for _, part := range []struct{ page, name, content string }{
		{performancePage, "results", headlineTable(all, append(headlines(), worst(all)...)) + "\n" + shortfalls(all)},
		{performancePage, "machines", machinesOf(r) + disturbances(r)},
		{performancePage, "outages", outageTable(r.of(outages))},
		{performancePage, "mirrors", mirrorTable(r)},
		{performancePage, "range", rangeOf(all)},
		{sizingPage, "scale", scaleTables(r.of(atScale), scales()["full"])},
		{readme, "reasons", reasons(all)},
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
	return nil
}

// machinesOf names the machines and builds behind the headlines. For each but the first, it lists the scenarios.
func machinesOf(r *Results) string {
	var machines []string
	measured := map[string][]string{}
	for _, h := range headlines() {
		m := r.of(h.scenario)
		if len(m.Cells) == 0 {
			continue
		}
		machine := fmt.Sprintf("`scripts/bench %s` with Gracchus %s, Go %s and Java %s, on %d cores of %s with %d GB",
			m.Run.Scale, m.Run.Gracchus, m.Run.Go, m.Run.Java, m.Run.Cores, m.Run.CPU, m.Run.MemoryGB)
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

// shortfalls counts the figures that a peer wins, and the aims that are missed.
func shortfalls(all []comparison) string {
	lost := slices.DeleteFunc(ranked(all), func(c comparison) bool { return !c.lost() })
	open := slices.DeleteFunc(aims(), func(a aim) bool { return a.verdict(all) != missed })
	return fmt.Sprintf("A peer is ahead in %d of all %d figures. Gracchus misses %d of its %d [aims](../design/benchmark.md#method). `scripts/bench tables` lists both.\n",
		len(lost), len(ranked(all)), len(open), len(aims()))
}

// disturbances names the scenarios that the host or other processes may have disturbed. It returns "" if there are none.
func disturbances(r *Results) (text string) {
	var stolen, loaded []string
	for _, s := range scenarios() {
		if s.name == atScale { // it has its own page
			continue
		}
		run := r.of(s.name).Run
		if run.Stolen > 0 {
			stolen = append(stolen, fmt.Sprintf("`%s` %d %%", s.name, run.Stolen))
		}
		if run.Load > busy {
			loaded = append(loaded, "`"+s.name+"`")
		}
	}
	if len(stolen) > 0 {
		text += "- The host took a part of the processors' time. The worst turns lost: " + strings.Join(stolen, ", ") + ".\n"
	}
	if len(loaded) > 0 {
		text += fmt.Sprintf("- The load average was above %d when these scenarios began: %s.\n", busy, strings.Join(loaded, ", "))
	}
	return text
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

// runsOf lists the runs that measured some scenarios.
func runsOf(r *Results, chosen []scenario) string {
	var runs []Run
	by := map[Run][]string{}
	for _, s := range chosen {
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
