package main

// This file has the README's figures. They come from one run, which is stored apart from the other results. So a later run of
// a single scenario cannot mix machines or builds in the README.

import (
	"fmt"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	startHeadline   = headline{"start to the first acknowledged record: ms", figure{"startup", startupCell, firstRecord}, kafka}
	memoryHeadline  = headline{"peak memory under load; Kafka has a heap of 1 GiB: MB", figure{"memory", underLoad, peak}, kafka}
	latencyHeadline = headline{"producer to consumer, 2,000 records a second: p99, ms", figure{"latency", latencyCell, p99}, kafka}
	mixHeadline     = headline{"production mix on three brokers, `record.validation=full`: CPU µs per record", mixFigure(mixCell, cpuUsRecord), kafka}
	produceHeadline = headline{"produce, batches of 16 KiB: CPU s/GB", figure{"produce", producing(smallBatch, "none"), cpuPerGB}, kafka}
	crowdHeadline   = headline{"1,000 producers without pauses: CPU µs per batch", figure{"many-clients", flatOutProducers, cpuPerBatch}, kafka}
	queueHeadline   = headline{"queue, 100,000 single messages: CPU s", figure{"queues", queueSingleCell, cpuPer100k}, kafka4}
)

func readmeHeadlines() []headline {
	return []headline{startHeadline, memoryHeadline, latencyHeadline, mixHeadline, produceHeadline, crowdHeadline, queueHeadline}
}

func readmeResultsFile(root string) string {
	return filepath.Join(root, "docs", "performance", "readme.json")
}

// readmeCommand returns the run that measures the README's figures.
func readmeCommand() (command, error) {
	chosen := []string{outages}
	for _, h := range readmeHeadlines() {
		chosen = append(chosen, h.scenario)
	}
	cells := []string{mixCell, produceHeadline.cell, crowdHeadline.cell, queueHeadline.cell}
	for _, subject := range overviewSubjects {
		cells = append(cells, outageCell(crashEvent, subject))
	}
	for i, cell := range cells {
		cells[i] = regexp.QuoteMeta(cell)
	}
	c := command{name: "readme", scale: scales()["full"]}
	c.scale.only = regexp.MustCompile("^(" + strings.Join(cells, "|") + ")$")
	var err error
	c.scenarios, err = choose(chosen)
	return c, err
}

// twoMachines has the comparisons of the README's run, and the stored ones from other processors.
type twoMachines struct {
	main, other []comparison
	crashes     Measured // of the README's run
	run         Run
}

func compareMachines(readmeRun, stored *Results) twoMachines {
	crashes := readmeRun.of(outages)
	others := &Results{}
	for _, m := range stored.Scenarios {
		m.Cells = slices.DeleteFunc(slices.Clone(m.Cells), func(c Cell) bool { return m.runOf(c).CPU == crashes.Run.CPU })
		others.Scenarios = append(others.Scenarios, m)
	}
	return twoMachines{main: comparisons(readmeRun, scenarios()), other: comparisons(others, scenarios()), crashes: crashes, run: crashes.Run}
}

// reasons returns the README's list of reasons to choose Gracchus.
func (m twoMachines) reasons() string {
	clientsWait := func(subject string) string {
		return roughly(slowestClientWait(m.crashes.cell(outageCell(crashEvent, subject)), subject).seconds)
	}
	latency, otherLatency := latencyHeadline.in(m.main), latencyHeadline.in(m.other)
	lowest, highest := m.processorRange()
	return fmt.Sprintf("- **It recovers at once.** When one of three brokers is killed, its partitions take writes again after %s s.\n"+
		"  Clients with their defaults wait up to %s s, and with Kafka 3.9 up to %s s.\n",
		roughly(crashWait(m.crashes, ours)), clientsWait(ours), clientsWait(kafka)) +
		fmt.Sprintf("- **It is one small binary.** It needs %s MB under load, and starts in %s ms (%s ms on another machine).\n",
			roughly(memoryHeadline.in(m.main).ours), roughly(startHeadline.in(m.main).ours), roughly(startHeadline.in(m.other).ours)) +
		fmt.Sprintf("- **It needs less processor time:** %s %% of Kafka's on three brokers. Over three loads and two machines, it is %s to %s %%.\n",
			roughly(100*mixHeadline.in(m.main).cost()), roughly(100*lowest), roughly(100*highest)) +
		fmt.Sprintf("- **It responds sooner.** Under a light load, its p99 is %s ms, and Kafka's is %s ms (%s and %s ms on another machine).\n",
			roughly(latency.ours), roughly(latency.theirs), roughly(otherLatency.ours), roughly(otherLatency.theirs))
}

// processorRange returns the lowest and the highest share of Kafka's processor time, in loads in which both do the same work.
func (m twoMachines) processorRange() (lowest, highest float64) {
	lowest, highest = math.Inf(1), math.Inf(-1)
	for _, h := range []headline{mixHeadline, produceHeadline, crowdHeadline} {
		for _, c := range []comparison{h.in(m.main), h.in(m.other)} {
			if len(c.ratios) > 0 {
				lowest, highest = min(lowest, c.cost()), max(highest, c.cost())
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
	text := table("lrrrrrr", header, rows) + "\nAfter `kill -9` of one of three brokers, [the waits](#outages) in that run were, in seconds:\n\n"
	for _, subject := range overviewSubjects {
		text += fmt.Sprintf("- %s: %s\n", brokerNames[subject], overviewColumn(m.crashes.cell(outageCell(crashEvent, subject)), subject))
	}
	return text + fmt.Sprintf("\nThat run had %s.\n", m.run.machine())
}

// roughly rounds as a person does: to one digit, or to two if one would be off by more than 5 %.
func roughly(v float64) string {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return missing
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
