package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// The pages with generated parts, relative to the root of the repository.
const performancePage, sizingPage, readme = "docs/reference/performance.md", "docs/reference/sizing.md", "README.md"

// chartFile is the README's chart, relative to the root of the repository.
const chartFile = "docs/performance/chart.svg"

func resultsFile(root string) string {
	return filepath.Join(root, "docs", "performance", "results.json")
}

func writeReport(root string, r *Results) error {
	readmeRun, err := readResults(readmeResultsFile(root))
	if err != nil {
		return err
	}
	machines := compareMachines(readmeRun, r)
	all := comparisons(r, scenarios())
	for _, part := range []struct{ page, name, content string }{
		{performancePage, "readme", machines.table()},
		{performancePage, "results", headlineTable(all, append(headlines(), worst(all)...))},
		{performancePage, "machines", machinesOf(r.Scenarios...)},
		{performancePage, "outages", outageOverview(r.of(outages))},
		{performancePage, "mirrors", mirrorTable(r)},
		{performancePage, "range", rangeOf(all)},
		{sizingPage, "scale", sizingTable(r.of(atScale))},
		{readme, "reasons", machines.reasons()},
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
	return os.WriteFile(file, []byte(drawChart(chartRows(machines.main, machines.crashes))), 0o644)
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
