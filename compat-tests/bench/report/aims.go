package report

import (
	"fmt"
	"math"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/groups"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/single"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

// aim limits a processor time or a duration, as a fraction of a warm Kafka's.
type aim struct {
	figure
	peer  string
	limit float64
}

// nearFloor is the ratio to the floor up to which an aim is also met.
const nearFloor = 1.25

func aims() []aim {
	return []aim{
		{figure{"produce", single.ProduceCell(workload.SmallBatch, "none"), results.CPUPerGB}, results.Kafka, 0.4},
		{figure{"many-clients", single.FlatOutProducers, results.CPUPerBatch}, results.Kafka, 0.55},
		{figure{"many-clients", single.ManyProducers, results.CPUPerBatch}, results.Kafka, 0.39},
		{figure{"many-clients", single.SessionlessConsumers, results.CPUPerBatch}, results.Kafka, 0.4},
		{figure{"many-clients", single.WideRequests, results.CPUPerBatch}, results.Kafka, 0.4},
		{figure{groups.StreamsName, groups.StreamsResting, results.CPUPerMinute}, results.Kafka4, 1.0 / 3},
		{figure{groups.StreamsName, groups.StreamsRolling, groups.CPUMillis}, results.Kafka4, 1.0 / 3},
		{figure{groups.StreamsName, groups.StreamsEndpoints, groups.CPUMillis}, results.Kafka4, 1.0 / 3},
		{figure{groups.StreamsName, groups.StreamsForming, groups.UntilStable}, results.Kafka4, 1},
		{figure{groups.StreamsName, groups.StreamsRolling, groups.UntilStable}, results.Kafka4, 1},
		{figure{groups.StreamsName, groups.StreamsEndpoints, groups.UntilStable}, results.Kafka4, 1},
	}
}

// verdict returns "" if the aim was not measured.
func (a aim) verdict(all []comparison) string {
	switch ofKafka, ofFloor := a.ratioTo(all, a.peer), a.ratioTo(all, results.Floor); {
	case math.IsNaN(ofKafka) && math.IsNaN(ofFloor):
		return ""
	case ofKafka <= a.limit:
		return "met"
	case ofFloor <= nearFloor:
		return "met: near the floor"
	case math.IsNaN(ofKafka):
		return "needs a warm Kafka"
	}
	return results.Missed
}

// title names the value only if it is not a processor time.
func (a aim) title() string {
	if a.isCPU() {
		return a.scenario + ": " + a.cell
	}
	return a.scenario + ": " + a.cell + ": " + a.value
}

func (a aim) ratioTo(all []comparison, other string) float64 {
	return find(all, a.figure, other).cost()
}

// aimsTable returns the aims that were measured, or "" if there are none.
func aimsTable(all []comparison) string {
	var rows [][]string
	for _, a := range aims() {
		if verdict := a.verdict(all); verdict != "" {
			rows = append(rows, []string{
				a.title(), fmt.Sprintf("%.2g", a.limit), format.Number(a.ratioTo(all, a.peer)), format.Number(a.ratioTo(all, results.Floor)), verdict,
			})
		}
	}
	if len(rows) == 0 {
		return ""
	}
	return format.Table("lrrrl", []string{"CPU time, unless the row names another value", "Aim", "Of Kafka's", "Of the floor", ""}, rows)
}
