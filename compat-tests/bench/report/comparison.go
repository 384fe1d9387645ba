package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/crowd"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/clusters"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/groups"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/large"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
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
var peers = []string{results.Kafka, results.Kafka4, results.MirrorMaker, results.RocketMQ, results.RabbitMQ, results.RabbitClassic,
	results.RabbitQuorum}

// equalWork is a subject in which Gracchus does the work that it skips by default, and that some peers always do.
type equalWork struct {
	subject, setting string
	peers            []string
	skipped          string
}

var equalWorks = []equalWork{
	{results.OursFull, runner.FullValidation, []string{results.Kafka, results.Kafka4}, "Gracchus does not decompress"},
	{results.OursSynced, runner.SyncedWrites, []string{results.RabbitMQ, results.RabbitClassic, results.RabbitQuorum}, "Gracchus does not sync"},
}

// withSetting names the second rows of a cell, which compare equal work.
func withSetting(cell, setting string) string { return cell + ", " + setting }

func comparisons(r *results.Results, scenarios ...string) (all []comparison) {
	for _, name := range scenarios {
		for _, c := range r.Of(name).Cells {
			if c.Kind != results.ClientWaits && name != large.Name {
				all = append(all, cellComparisons(c, name)...)
			}
		}
	}
	return all
}

func cellComparisons(c results.Cell, scenario string) []comparison {
	others := slices.DeleteFunc(c.Subjects(), func(s string) bool { return s == results.Ours || s == results.OursFull || s == results.OursSynced })
	all := compare(c, figure{scenario: scenario, cell: c.Name}, results.Ours, others)
	for _, e := range equalWorks {
		equal := compare(c, figure{scenario: scenario, cell: withSetting(c.Name, e.setting)}, e.subject, e.peers)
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
func compare(c results.Cell, f figure, subject string, others []string) (all []comparison) {
	proven := c.Proven()
	for _, f.value = range c.ValuesOf(subject) {
		row, before := comparison{figure: f, ours: c.Median(subject, f.value)}, len(all)
		for _, other := range others {
			if len(c.Column(other, f.value)) > 0 {
				row.other, row.theirs, row.ratios = other, proven.Median(other, f.value), proven.Ratios(subject, other, f.value)
				if len(row.ratios) == 1 { // the subject may have more rounds than a slow peer
					row.ratios[0] = row.ours / row.theirs
				}
				row.notes = unequalRates(proven, subject, other, f.value)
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
func unequalRates(c results.Cell, subject, other, value string) (notes []string) {
	if value != results.P50 && value != results.P99 && value != workload.CPUPerTransaction {
		return nil
	}
	for _, name := range c.ValuesOf(subject) {
		times := results.Median(c.Ratios(subject, other, name))
		if (figure{value: name}).isRate() && max(times, 1/times) > equalRates {
			notes = append(notes, fmt.Sprintf("Gracchus has %s times the %s", format.Ratio(times), name))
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
	workload.BatchBytes, workload.RequestBytes, workload.RecordsPerRequest, workload.ClientP99, clusters.Leaderships,
	crowd.SwitchesPerRequest, results.CoresBusy, workload.RequestsEach, workload.StatesEach, workload.MarkersEach, workload.PacedRate,
	groups.EndpointTables,
}

func (f figure) isRate() bool {
	return strings.HasSuffix(f.value, "/s") || strings.Contains(f.value, results.Rate)
}
func (f figure) isCPU() bool { return strings.Contains(f.value, "cpu ") }

// cost returns the median ratio, inverted for a rate. So the other subject wins above 1.
func (c comparison) cost() float64 {
	if c.isRate() {
		return 1 / results.Median(c.ratios)
	}
	return results.Median(c.ratios)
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
func (c comparison) undecided() bool { return (c.ours-c.theirs)*(results.Median(c.ratios)-1) < 0 }

// ranked returns the comparisons with peers, from the worst for Gracchus to the best.
func ranked(all []comparison) []comparison {
	all = slices.DeleteFunc(slices.Clone(all), func(c comparison) bool {
		return len(c.ratios) == 0 || !slices.Contains(peers, c.other) || slices.Contains(descriptive, c.value)
	})
	slices.SortStableFunc(all, func(a, b comparison) int { return cmp.Compare(b.cost(), a.cost()) })
	return all
}

// columns returns both medians and their ratio.
func (c comparison) columns() []string {
	switch {
	case c.other == "":
		return []string{format.Number(c.ours), "", ""}
	case math.IsNaN(c.theirs) && !math.IsNaN(c.ours):
		return []string{format.Number(c.ours), "", results.NotWarm}
	}
	return []string{format.Number(c.ours), format.Number(c.theirs), spread(c.ratios)}
}

// spread returns the median of ratios, with the smallest and the largest.
func spread(ratios []float64) string {
	if len(ratios) == 0 {
		return format.Missing
	}
	if len(ratios) == 1 {
		return format.Ratio(ratios[0])
	}
	return fmt.Sprintf("%s (%s–%s)", format.Ratio(results.Median(ratios)), format.Ratio(slices.Min(ratios)), format.Ratio(slices.Max(ratios)))
}
