package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// figure names one measured value.
type figure struct{ scenario, cell, value string }

// comparison sets a figure of Gracchus beside that of another subject. All tables but those of outages and scale are made
// of comparisons, so none of them can show a JVM without the evidence that it was warm.
type comparison struct {
	figure
	notes        []string  // how the work differs
	other        string    // "" if only Gracchus has the figure
	ours, theirs float64   // medians; theirs is NaN for a JVM that was not warm
	ratios       []float64 // ours by theirs, for each round that counts
}

// peers are the other products.
var peers = []string{kafka, kafka4, mirrorMaker, rocketMQ, rabbitMQ, rabbitClassic, rabbitQuorum}

// equalWork is a subject in which Gracchus does the work that it skips by default, and that some peers always do.
type equalWork struct {
	subject, setting string
	peers            []string
	skipped          string
}

var equalWorks = []equalWork{
	{oursFull, fullValidation, []string{kafka, kafka4}, "Gracchus does not decompress"},
	{oursSynced, syncedWrites, []string{rabbitMQ, rabbitClassic, rabbitQuorum}, "Gracchus does not sync"},
}

// withSetting names the second rows of a cell, which compare equal work.
func withSetting(cell, setting string) string { return cell + ", " + setting }

func comparisons(r *Results, chosen []scenario) (all []comparison) {
	for _, s := range chosen {
		for _, c := range r.of(s.name).Cells {
			if c.Kind != clientWaits && s.name != atScale {
				all = append(all, c.comparisons(s.name)...)
			}
		}
	}
	return all
}

func (c Cell) comparisons(scenario string) []comparison {
	others := slices.DeleteFunc(c.subjects(), func(s string) bool { return s == ours || s == oursFull || s == oursSynced })
	all := c.compare(figure{scenario: scenario, cell: c.Name}, ours, others)
	for _, e := range equalWorks {
		equal := c.compare(figure{scenario: scenario, cell: withSetting(c.Name, e.setting)}, e.subject, e.peers)
		for i := range all {
			if len(equal) > 0 && slices.Contains(e.peers, all[i].other) {
				all[i].notes = append(all[i].notes, e.skipped)
			}
		}
		all = append(all, equal...)
	}
	return all
}

// compare sets each value of a subject beside the others that have it.
func (c Cell) compare(f figure, subject string, others []string) (all []comparison) {
	proven := c.proven()
	for _, f.value = range c.valuesOf(subject) {
		row, before := comparison{figure: f, ours: c.median(subject, f.value)}, len(all)
		for _, other := range others {
			if len(c.column(other, f.value)) > 0 {
				row.other, row.theirs, row.ratios = other, proven.median(other, f.value), proven.ratios(subject, other, f.value)
				if len(row.ratios) == 1 { // the subject may have more rounds than a slow peer
					row.ratios[0] = row.ours / row.theirs
				}
				row.notes = proven.unequalRates(subject, other, f.value)
				all = append(all, row)
			}
		}
		if len(all) == before {
			all = append(all, row)
		}
	}
	return all
}

// equalRates is the largest ratio of two rates that needs no note.
const equalRates = 1.25

// unequalRates returns a note if a value depends on the rate, and two subjects had it at different rates.
func (c Cell) unequalRates(subject, other, value string) (notes []string) {
	if value != p50 && value != p99 && value != cpuPerTransaction {
		return nil
	}
	for _, name := range c.valuesOf(subject) {
		times := median(c.ratios(subject, other, name))
		if (figure{value: name}).isRate() && max(times, 1/times) > equalRates {
			notes = append(notes, fmt.Sprintf("Gracchus has %s times the %s", ratio(times), name))
		}
	}
	return notes
}

// find returns a comparison. Its values are NaN if it was not measured.
func find(all []comparison, f figure, other string) comparison {
	if i := slices.IndexFunc(all, func(c comparison) bool { return c.figure == f && c.other == other }); i >= 0 {
		return all[i]
	}
	return comparison{figure: f, other: other, ours: math.NaN(), theirs: math.NaN()}
}

// descriptive are the values that describe a load or explain a cost. More or less of them is not better.
var descriptive = []string{
	batchIs, request, perRequest, clientP99, leaderships, switchesPerRequest, coresBusy, requestsEach, statesEach, markersEach, pacedRate,
	endpointTables,
}

func (f figure) isRate() bool {
	return strings.HasSuffix(f.value, "/s") || strings.Contains(f.value, rate)
}
func (f figure) isCPU() bool { return strings.Contains(f.value, "cpu ") }

// cost returns the median ratio, inverted for a rate. So the other subject wins above 1.
func (c comparison) cost() float64 {
	if c.isRate() {
		return 1 / median(c.ratios)
	}
	return median(c.ratios)
}

func (c comparison) lost() bool { return c.cost() > 1 }

// lostEachRound tells a clear loss from one that may be noise. The comparison must have ratios.
func (c comparison) lostEachRound() bool {
	if c.isRate() {
		return slices.Max(c.ratios) < 1
	}
	return slices.Min(c.ratios) > 1
}

// undecided reports whether the medians and the median ratio have different winners.
func (c comparison) undecided() bool { return (c.ours-c.theirs)*(median(c.ratios)-1) < 0 }

// ranked returns the comparisons with peers, from the worst for Gracchus to the best.
func ranked(all []comparison) []comparison {
	all = slices.DeleteFunc(slices.Clone(all), func(c comparison) bool {
		return len(c.ratios) == 0 || !slices.Contains(peers, c.other) || slices.Contains(descriptive, c.value)
	})
	slices.SortStableFunc(all, func(a, b comparison) int { return cmp.Compare(b.cost(), a.cost()) })
	return all
}

// notWarm stands in place of a JVM's figure that lacks the evidence.
const notWarm = "not warm"

// columns returns both medians and their ratio.
func (c comparison) columns() []string {
	switch {
	case c.other == "":
		return []string{number(c.ours), "", ""}
	case math.IsNaN(c.theirs) && !math.IsNaN(c.ours):
		return []string{number(c.ours), "", notWarm}
	}
	return []string{number(c.ours), number(c.theirs), spread(c.ratios)}
}
