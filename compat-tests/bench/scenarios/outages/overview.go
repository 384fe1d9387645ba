package outages

import (
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
)

// OverviewSubjects are the brokers in the table of outages on the performance page.
var OverviewSubjects = []string{results.Ours, results.Kafka, results.Kafka4}

// Overview returns the short form of Table: one row for each event, and the lost records.
func Overview(m results.Measured) string {
	if len(m.Cells) == 0 {
		return noOutages
	}
	header := []string{"Event"}
	for _, subject := range OverviewSubjects {
		header = append(header, results.BrokerNames[subject])
	}
	var rows [][]string
	for _, e := range outageEvents() {
		row := []string{e.name}
		for _, subject := range OverviewSubjects {
			row = append(row, overviewColumn(m.Cell(CellName(e.name, subject)), subject))
		}
		rows = append(rows, row)
	}
	return format.Table("lrrr", header, rows) + "\n" + lostRecords(m, "acks=all", LostAll) + lostRecords(m, "acks=1", LostOne) + idleCosts(m)
}

func overviewColumn(c results.Cell, subject string) string {
	if len(c.Rounds) == 0 {
		return format.Missing
	}
	return fmt.Sprintf("%v (%v)", clusterWait(c, subject), slowestClientWait(c, subject))
}

// lostRecords returns an item of a list. It names the events in which each broker has lost acknowledged records.
func lostRecords(m results.Measured, acks, value string) string {
	var losses []string
	for _, subject := range OverviewSubjects {
		var events []string
		for _, e := range outageEvents() {
			if m.Cell(CellName(e.name, subject)).Sum(subject, value) > 0 {
				events = append(events, `"`+e.name+`"`)
			}
		}
		if len(events) > 0 {
			losses = append(losses, fmt.Sprintf("%s lost records in %s.", results.BrokerNames[subject], strings.Join(events, ", ")))
		}
	}
	if len(losses) == 0 {
		return fmt.Sprintf("- With `%s`, no broker lost a record.\n", acks)
	}
	return fmt.Sprintf("- With `%s`, %s\n", acks, strings.Join(losses, "\n  "))
}
