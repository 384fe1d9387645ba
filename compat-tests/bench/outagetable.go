package main

import (
	"fmt"
	"strconv"
	"strings"
)

// idleCluster is the case of the scenario outages without clients, and idleShare is its value.
const idleCluster, idleShare = "idle", "cpu % of a core"

const noOutages = "No run of `scripts/bench outages` is stored.\n"

var (
	outageSubjects = []string{ours, earlier, kafka, kafka4}
	brokerNames    = map[string]string{ours: "Gracchus", earlier: "the other build", kafka: "Kafka 3.9.2", kafka4: kafka4}
	outageHeader   = []string{"Cluster", "Produce", "Consume", "Commit", "Transaction", "Job", "Lost"}
)

func outageCell(event, subject string) string { return event + ": " + brokerNames[subject] }

func outageTable(m Measured) string {
	if len(m.Cells) == 0 {
		return noOutages
	}
	var rows [][]string
	for _, e := range outageEvents() {
		for _, subject := range outageSubjects {
			if c := m.cell(outageCell(e.name, subject)); len(c.Rounds) > 0 {
				rows = append(rows, append([]string{e.name, brokerNames[subject], strconv.Itoa(len(c.Rounds))}, outageColumns(c, subject)...))
			}
		}
	}
	text := "The longest waits in seconds, as medians of the rounds, for " + strings.Join(libraries, " / ") + ".\n" +
		"A wait with \">\" lasted until the repair. Lost records are the sums of all rounds, for `acks=1` / `acks=all`.\n\n" +
		table("llrrrrrrrr", append([]string{"Event", "Broker", "Rounds"}, outageHeader...), rows) + "\n"
	return text + idleCosts(m) + cellMachines(m)
}

// idleCosts returns an item of a list for each subject whose idle cluster was measured.
func idleCosts(m Measured) (text string) {
	for _, subject := range outageSubjects {
		if c := m.cell(outageCell(idleCluster, subject)); len(c.Rounds) > 0 {
			text += fmt.Sprintf("- The busiest of three idle brokers of %s takes %.2f %% of a core.\n", brokerNames[subject], c.median(subject, idleShare))
		}
	}
	return text
}

// cellMachines names the builds and machines behind the cells, and the cells that other work may have disturbed.
func cellMachines(m Measured) string {
	var lines, loaded []string
	for _, c := range m.Cells {
		run := m.runOf(c)
		line := fmt.Sprintf("- Measured with Gracchus %s, on %d cores of %s with %d GB.\n", run.Gracchus, run.Cores, run.CPU, run.MemoryGB)
		lines = appendNew(lines, line)
		if run.Load > busy {
			loaded = append(loaded, "`"+c.Name+"`")
		}
	}
	const mostNames = 20
	if len(loaded) > mostNames {
		loaded = append(loaded[:mostNames], fmt.Sprintf("and %d more", len(loaded)-mostNames))
	}
	if len(loaded) > 0 {
		lines = append(lines, fmt.Sprintf("- The load average was above %d when the runs of these cases began: %s.\n", busy, strings.Join(loaded, ", ")))
	}
	return strings.Join(lines, "")
}

// outageLine shows a cell without a table.
func outageLine(c Cell, subject string) string {
	line := c.Name
	for i, column := range outageColumns(c, subject) {
		line += fmt.Sprintf("; %s %s", strings.ToLower(outageHeader[i]), column)
	}
	return line
}

func outageColumns(c Cell, subject string) []string {
	columns := []string{clusterWait(c, subject).String()}
	for _, operation := range operations {
		var waits []string
		for _, client := range libraries {
			waits = append(waits, medianWait(c, subject, waitValue(client, operation)).String())
		}
		columns = append(columns, strings.Join(waits, " / "))
	}
	return append(columns, fmt.Sprintf("%.0f / %.0f", c.sum(subject, lostOne), c.sum(subject, lostAll)))
}
