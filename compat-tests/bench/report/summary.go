package report

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/large"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/mirrors"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/outages"
)

// Summary returns all figures and warm-ups of some scenarios, the rows in which a peer wins, and the aims.
func Summary(r *results.Results, chosen []runner.Scenario) string {
	var out strings.Builder
	for _, s := range chosen {
		switch m := r.Of(s.Name); {
		case len(m.Cells) == 0:
		case s.Name == outages.Name:
			fmt.Fprintf(&out, "%s: %s\n\n%s\n", s.Name, s.About, outages.Table(m))
		case s.Name == large.Name:
			fmt.Fprintf(&out, "%s: %s\n\n%s\n", s.Name, s.About, large.Summary(m))
		default:
			fmt.Fprintf(&out, "%s: %s\n\n%s\n%s", s.Name, s.About, comparisonTable(comparisons(r, s.Name)), warmUpsOf(m))
		}
	}
	all := comparisons(r, runner.Names(chosen)...)
	if lost := slices.DeleteFunc(ranked(all), func(c comparison) bool { return !c.lost() && !c.undecided() }); len(lost) > 0 {
		for i, c := range lost {
			lost[i].cell = c.scenario + ": " + c.cell
		}
		fmt.Fprintf(&out, "A peer wins these rows, or may win them:\n\n%s\n", comparisonTable(lost))
	}
	if slices.Contains(runner.Names(chosen), mirrors.CopyName) || slices.Contains(runner.Names(chosen), mirrors.IdleName) {
		out.WriteString(mirrorAims(r))
	}
	return out.String() + aimsTable(all)
}

func comparisonTable(all []comparison) string {
	var rows [][]string
	for _, c := range all {
		rounds := ""
		if len(c.ratios) > 0 {
			rounds = strconv.Itoa(len(c.ratios))
		}
		if c.undecided() && !slices.Contains(descriptive, c.value) {
			c.notes = append(slices.Clip(c.notes), "no clear winner")
		}
		rows = append(rows, slices.Concat([]string{c.cell, c.value, c.other}, c.columns(), []string{rounds, strings.Join(c.notes, "; ")}))
	}
	return format.Table("lllrrrrl", []string{"", "", "Beside", "Gracchus", "The other", "Ratio", "Rounds", ""}, rows)
}

func warmUpsOf(m results.Measured) string {
	var out strings.Builder
	for _, c := range m.Cells {
		when := ""
		if c.Kind == results.RareEvent {
			when = ", other traffic before the event"
		}
		for _, w := range c.WarmUps {
			fmt.Fprintf(&out, "- %s%s: %v\n", c.Name, when, w)
		}
	}
	if out.Len() > 0 {
		out.WriteString("\n")
	}
	return out.String()
}
