package report

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/clusters"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/outages"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/queues"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/single"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

var (
	startHeadline  = headline{"start to the first acknowledged record: ms", figure{"startup", single.StartupCell, single.FirstRecord}, results.Kafka}
	memoryHeadline = headline{"peak memory under load; Kafka has a heap of 1 GiB: MB",
		figure{"memory", workload.UnderLoad, results.Peak}, results.Kafka}
	latencyHeadline = headline{"producer to consumer, 2,000 records a second: p99, ms",
		figure{"latency", workload.LatencyCell, results.P99}, results.Kafka}
	mixHeadline = headline{"production mix on three brokers, `record.validation=full`: CPU µs per record",
		mixFigure(clusters.MixCell, results.CPUPerRecord), results.Kafka}
	produceHeadline = headline{"produce, batches of 16 KiB: CPU s/GB",
		figure{"produce", single.ProduceCell(workload.SmallBatch, "none"), results.CPUPerGB}, results.Kafka}
	crowdHeadline = headline{"1,000 producers without pauses: CPU µs per batch",
		figure{"many-clients", single.FlatOutProducers, results.CPUPerBatch}, results.Kafka}
	queueHeadline = headline{"queue, 100,000 single messages: CPU s", figure{"queues", queues.SingleCell, results.CPUPer100k}, results.Kafka4}
)

func readmeHeadlines() []headline {
	return []headline{startHeadline, memoryHeadline, latencyHeadline, mixHeadline, produceHeadline, crowdHeadline, queueHeadline}
}

// ReadmeCases returns the scenarios and the cases that have the README's figures.
func ReadmeCases() (chosen []string, only *regexp.Regexp) {
	chosen = []string{outages.Name}
	for _, h := range readmeHeadlines() {
		chosen = append(chosen, h.scenario)
	}
	cells := []string{clusters.MixCell, produceHeadline.cell, crowdHeadline.cell, queueHeadline.cell}
	for _, subject := range outages.OverviewSubjects {
		cells = append(cells, outages.CellName(outages.CrashEvent, subject))
	}
	for i, cell := range cells {
		cells[i] = regexp.QuoteMeta(cell)
	}
	return chosen, regexp.MustCompile("^(" + strings.Join(cells, "|") + ")$")
}

// twoMachines sets the README's run beside the stored results.
type twoMachines struct {
	main    []comparison     // of the README's run
	crashes results.Measured // of that run
	stored  []comparison
	other   []comparison // the stored ones from other processors
}

func compareMachines(readmeRun, stored *results.Results, scenarios []string) twoMachines {
	crashes := readmeRun.Of(outages.Name)
	others := &results.Results{}
	for _, m := range stored.Scenarios {
		m.Cells = slices.DeleteFunc(slices.Clone(m.Cells), func(c results.Cell) bool { return m.RunOf(c).CPU == crashes.Run.CPU })
		others.Scenarios = append(others.Scenarios, m)
	}
	return twoMachines{
		main:    comparisons(readmeRun, scenarios...),
		crashes: crashes,
		stored:  comparisons(stored, scenarios...),
		other:   comparisons(others, scenarios...),
	}
}

// reasons returns the README's list of reasons to choose Gracchus.
func (m twoMachines) reasons() string {
	ourCrash, kafkaCrash := outages.CrashOf(m.crashes, results.Ours), outages.CrashOf(m.crashes, results.Kafka)
	latency, otherLatency := latencyHeadline.in(m.main), latencyHeadline.in(m.other)
	lowest, highest := m.processorRange()
	return fmt.Sprintf("- **It recovers at once.** When one of three brokers is killed, its partitions take writes again after %s s.\n"+
		"  Clients with their defaults wait about %s s, and with Kafka 3.9 about %s s.\n",
		roughly(ourCrash.ClusterSeconds), roughly(ourCrash.ClientSeconds), roughly(kafkaCrash.ClientSeconds)) +
		fmt.Sprintf("- **It is one small binary.** It needs %s MB under load, and starts in %s ms%s.\n",
			roughly(memoryHeadline.in(m.main).ours), roughly(startHeadline.in(m.main).ours), onAnotherMachine(startHeadline.in(m.other).ours)) +
		fmt.Sprintf("- **It needs less processor time:** %s %% of Kafka's on three brokers. In three common loads, it ranges from %s to %s %%.\n",
			roughly(100*mixHeadline.in(m.main).cost()), roughly(100*lowest), roughly(100*highest)) +
		fmt.Sprintf("- **It responds sooner.** Under a light load, its p99 is %s ms, and Kafka's is %s ms%s.\n",
			roughly(latency.ours), roughly(latency.theirs), onAnotherMachine(otherLatency.ours, otherLatency.theirs))
}

// onAnotherMachine returns a remark with the times of another machine, or nothing if one of them was not measured.
func onAnotherMachine(milliseconds ...float64) string {
	var times []string
	for _, ms := range milliseconds {
		times = append(times, roughly(ms))
	}
	if slices.Contains(times, format.Missing) {
		return ""
	}
	return " (" + strings.Join(times, " and ") + " ms on another machine)"
}

// processorRange returns the lowest and the highest share of Kafka's processor time in any round of the README's loads.
func (m twoMachines) processorRange() (lowest, highest float64) {
	lowest, highest = math.Inf(1), math.Inf(-1)
	for _, h := range []headline{mixHeadline, produceHeadline, crowdHeadline} {
		for _, c := range []comparison{h.in(m.main), h.in(m.stored)} {
			for _, share := range c.ratios {
				lowest, highest = min(lowest, share), max(highest, share)
			}
		}
	}
	return lowest, highest
}

// table returns the README's figures for the performance page.
func (m twoMachines) table() string {
	var rows [][]string
	for _, h := range readmeHeadlines() {
		c := h.in(m.main)
		rows = append(rows, slices.Concat([]string{h.title(c)}, c.columns(), h.in(m.other).columns()))
	}
	header := []string{"", "Gracchus", "Kafka", "Ratio (range)", "Another machine: Gracchus", "Kafka", "Ratio (range)"}
	text := format.Table("lrrrrrr", header, rows)
	text += "\nAfter `kill -9` of one of three brokers, [the waits](#outages) in that run were, in seconds:\n\n"
	for _, subject := range outages.OverviewSubjects {
		text += fmt.Sprintf("- %s: %s\n", results.BrokerNames[subject], outages.CrashOf(m.crashes, subject).Column)
	}
	return text + fmt.Sprintf("\nThat run had %s.\n", m.crashes.Run.Machine())
}

// roughly rounds as a person does: to one digit, or to two if one would be off by more than 5 %.
func roughly(v float64) string {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return format.Missing
	}
	r := significant(v, 1)
	if math.Abs(r-v) > math.Abs(v)/20 {
		r = significant(v, 2)
	}
	return strconv.FormatFloat(r, 'f', -1, 64)
}

func significant(v float64, digits int) float64 {
	r, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'e', digits-1, 64), 64) // it parses what FormatFloat writes
	return r
}
