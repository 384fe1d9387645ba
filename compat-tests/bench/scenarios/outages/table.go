package outages

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
)

// idleCluster is the case of the scenario outages without clients.
const idleCluster = "idle"

const noOutages = "No run of `scripts/bench outages` is stored.\n"

var (
	outageSubjects = []string{results.Ours, results.Earlier, results.Kafka, results.Kafka4}
	outageHeader   = []string{"Cluster", "Produce", "Consume", "Commit", "Transaction", "Job", "Lost"}
)

func CellName(event, subject string) string { return event + ": " + results.BrokerNames[subject] }

func Table(m results.Measured) string {
	if len(m.Cells) == 0 {
		return noOutages
	}
	var rows [][]string
	for _, e := range outageEvents() {
		for _, subject := range outageSubjects {
			if c := m.Cell(CellName(e.name, subject)); len(c.Rounds) > 0 {
				rows = append(rows, append([]string{e.name, results.BrokerNames[subject], strconv.Itoa(len(c.Rounds))}, outageColumns(c, subject)...))
			}
		}
	}
	text := "The longest waits in seconds, as medians of the rounds, for " + strings.Join(libraries, " / ") + ".\n" +
		"A wait with \">\" lasted until the repair. Lost records are the sums of all rounds, for `acks=1` / `acks=all`.\n\n" +
		format.Table("llrrrrrrrr", append([]string{"Event", "Broker", "Rounds"}, outageHeader...), rows) + "\n"
	return text + idleCosts(m) + results.CellMachines(m)
}

// idleCosts returns an item of a list for each subject whose idle cluster was measured.
func idleCosts(m results.Measured) (text string) {
	for _, subject := range outageSubjects {
		if c := m.Cell(CellName(idleCluster, subject)); len(c.Rounds) > 0 {
			text += fmt.Sprintf("- The busiest of three idle brokers of %s takes %.2f %% of a core.\n", results.BrokerNames[subject],
				c.Median(subject, results.CoreShare))
		}
	}
	return text
}

// outageLine shows a cell without a table.
func outageLine(c results.Cell, subject string) string {
	line := c.Name
	for i, column := range outageColumns(c, subject) {
		line += fmt.Sprintf("; %s %s", strings.ToLower(outageHeader[i]), column)
	}
	return line
}

func outageColumns(c results.Cell, subject string) []string {
	columns := []string{clusterWait(c, subject).String()}
	for _, operation := range Operations {
		var waits []string
		for _, client := range libraries {
			waits = append(waits, medianWait(c, subject, WaitValue(client, operation)).String())
		}
		columns = append(columns, strings.Join(waits, " / "))
	}
	return append(columns, fmt.Sprintf("%.0f / %.0f", c.Sum(subject, LostOne), c.Sum(subject, LostAll)))
}
