package outages

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
)

// clientWait is how long a client has waited in an outage.
type clientWait struct {
	seconds     float64 // NaN if the wait was not measured
	untilRepair bool    // the client still waited when the benchmark repaired the fault
}

// compareWaits orders waits by their length. A wait until the repair is longer than any other, and a missing one is the shortest.
func compareWaits(a, b clientWait) int {
	switch {
	case a.untilRepair == b.untilRepair:
		return cmp.Compare(a.seconds, b.seconds)
	case a.untilRepair:
		return 1
	}
	return -1
}

func (w clientWait) String() string {
	switch {
	case math.IsNaN(w.seconds):
		return format.Missing
	case w.untilRepair:
		return fmt.Sprintf(">%d", int(w.seconds))
	case w.seconds >= 10:
		return fmt.Sprintf("%.0f", w.seconds)
	case w.seconds >= 1:
		return fmt.Sprintf("%.1f", w.seconds)
	}
	return fmt.Sprintf("%.2f", w.seconds)
}

// medianWait returns the wait of the middle round, or the longer of two.
func medianWait(c results.Cell, subject, value string) clientWait {
	var waits []clientWait
	for _, round := range c.Rounds {
		if seconds, measured := round[subject][value]; measured {
			waits = append(waits, clientWait{seconds: seconds, untilRepair: round[subject][Unrepaired(value)] > 0})
		}
	}
	if len(waits) == 0 {
		return clientWait{seconds: math.NaN()}
	}
	slices.SortFunc(waits, compareWaits)
	return waits[len(waits)/2]
}

// clusterWait returns the wait of the producer without back-off. The brokers alone cause that wait.
func clusterWait(c results.Cell, subject string) clientWait {
	return medianWait(c, subject, WaitValue(ProbeAll, OpProduce))
}

// slowestClientWait returns the longest wait of any client library in any operation.
func slowestClientWait(c results.Cell, subject string) clientWait {
	var waits []clientWait
	for _, operation := range Operations {
		for _, client := range libraries {
			waits = append(waits, medianWait(c, subject, WaitValue(client, operation)))
		}
	}
	return slices.MaxFunc(waits, compareWaits)
}

// Crash has the waits after one broker of a subject is killed.
type Crash struct {
	ClusterSeconds float64 // how long partitions take no writes
	ClientSeconds  float64 // the longest wait of any client library
	Column         string  // both waits, as Overview shows them
}

// CrashOf returns the waits in CrashEvent. They are NaN if it was not measured.
func CrashOf(m results.Measured, subject string) Crash {
	c := m.Cell(CellName(CrashEvent, subject))
	return Crash{
		ClusterSeconds: clusterWait(c, subject).seconds,
		ClientSeconds:  slowestClientWait(c, subject).seconds,
		Column:         overviewColumn(c, subject),
	}
}
