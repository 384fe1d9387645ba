package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// summary returns all figures and warm-ups of some scenarios, the rows in which a peer wins, and the aims.
func summary(r *Results, chosen []scenario) string {
	var out strings.Builder
	for _, s := range chosen {
		switch m := r.of(s.name); {
		case len(m.Cells) == 0:
		case s.name == outages:
			fmt.Fprintf(&out, "%s: %s\n\n%s\n", s.name, s.about, outageTable(m))
		case s.name == atScale:
			fmt.Fprintf(&out, "%s: %s\n\n%s\n", s.name, s.about, scaleSummary(m))
		default:
			fmt.Fprintf(&out, "%s: %s\n\n%s\n%s", s.name, s.about, comparisonTable(comparisons(r, []scenario{s})), warmUpsOf(m))
		}
	}
	all := comparisons(r, chosen)
	if lost := slices.DeleteFunc(ranked(all), func(c comparison) bool { return !c.lost() && !c.undecided() }); len(lost) > 0 {
		for i, c := range lost {
			lost[i].cell = c.scenario + ": " + c.cell
		}
		fmt.Fprintf(&out, "A peer wins these rows, or may win them:\n\n%s\n", comparisonTable(lost))
	}
	if slices.Contains(names(chosen), mirrorCopy) || slices.Contains(names(chosen), mirrorIdle) {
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
	return table("lllrrrrl", []string{"", "", "Beside", "Gracchus", "The other", "Ratio", "Rounds", ""}, rows)
}

func warmUpsOf(m Measured) string {
	var out strings.Builder
	for _, c := range m.Cells {
		when := ""
		if c.Kind == rareEvent {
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
