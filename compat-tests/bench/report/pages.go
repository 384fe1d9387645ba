// Package report compares the stored results of Gracchus with those of its peers. It prints their tables, and writes the generated
// parts of the manual, the README and its chart.
package report

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/large"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/outages"
)

// The pages with generated parts, relative to the root of the repository.
const PerformancePage, SizingPage, ReadmePage = "docs/reference/performance.md", "docs/reference/sizing.md", "README.md"

// ChartFile is the README's chart, relative to the root of the repository.
const ChartFile = "docs/performance/chart.svg"

// Write updates the generated parts of the pages, and the chart. It leaves out the results of other scenarios.
func Write(root string, r *results.Results, scenarios []runner.Scenario) error {
	readmeRun, err := results.Read(results.ReadmeFile(root))
	if err != nil {
		return err
	}
	machines := compareMachines(readmeRun, r, runner.Names(scenarios))
	for _, part := range []struct{ page, name, content string }{
		{PerformancePage, "readme", machines.table()},
		{PerformancePage, "results", headlineTable(machines.stored, append(headlines(), worst(machines.stored)...))},
		{PerformancePage, "machines", results.MachinesOf(r.Scenarios...)},
		{PerformancePage, "outages", outages.Overview(r.Of(outages.Name))},
		{PerformancePage, "mirrors", mirrorTable(r)},
		{PerformancePage, "range", rangeOf(machines.stored)},
		{SizingPage, "scale", large.SizingTable(r.Of(large.Name))},
		{ReadmePage, "reasons", machines.reasons()},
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
	file := filepath.Join(root, ChartFile)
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
