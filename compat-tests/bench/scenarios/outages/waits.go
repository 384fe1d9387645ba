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
	Seconds     float64 // NaN if the wait was not measured
	untilRepair bool    // the client still waited when the benchmark repaired the fault
}

// compareWaits orders waits by their length. A wait until the repair is longer than any other, and a missing one is the shortest.
func compareWaits(a, b clientWait) int {
	switch {
	case a.untilRepair == b.untilRepair:
		return cmp.Compare(a.Seconds, b.Seconds)
	case a.untilRepair:
		return 1
	}
	return -1
}

func (w clientWait) String() string {
	switch {
	case math.IsNaN(w.Seconds):
		return format.Missing
	case w.untilRepair:
		return fmt.Sprintf(">%d", int(w.Seconds))
	case w.Seconds >= 10:
		return fmt.Sprintf("%.0f", w.Seconds)
	case w.Seconds >= 1:
		return fmt.Sprintf("%.1f", w.Seconds)
	}
	return fmt.Sprintf("%.2f", w.Seconds)
}

// medianWait returns the wait of the middle round, or the longer of two.
func medianWait(c results.Cell, subject, value string) clientWait {
	var waits []clientWait
	for _, round := range c.Rounds {
		if seconds, measured := round[subject][value]; measured {
			waits = append(waits, clientWait{Seconds: seconds, untilRepair: round[subject][Unrepaired(value)] > 0})
		}
	}
	if len(waits) == 0 {
		return clientWait{Seconds: math.NaN()}
	}
	slices.SortFunc(waits, compareWaits)
	return waits[len(waits)/2]
}

// clusterWait returns the wait of the producer without back-off. The brokers alone cause that wait.
func clusterWait(c results.Cell, subject string) clientWait {
	return medianWait(c, subject, WaitValue(ProbeAll, OpProduce))
}

// SlowestClientWait returns the longest wait of any client library in any operation.
func SlowestClientWait(c results.Cell, subject string) clientWait {
	var waits []clientWait
	for _, operation := range Operations {
		for _, client := range libraries {
			waits = append(waits, medianWait(c, subject, WaitValue(client, operation)))
		}
	}
	return slices.MaxFunc(waits, compareWaits)
}

// CrashWait returns the seconds for which partitions take no writes after one broker is killed.
func CrashWait(m results.Measured, subject string) float64 {
	return clusterWait(m.Cell(CellName(CrashEvent, subject)), subject).Seconds
}
