package results

import (
	"fmt"
	"slices"
	"strings"
)

func (r Run) Machine() string {
	return fmt.Sprintf("%d cores of %s with %d GB", r.Cores, r.CPU, r.MemoryGB)
}

// MachinesOf lists the machines on which scenarios were measured.
func MachinesOf(measured ...Measured) string {
	var lines []string
	for _, m := range measured {
		for _, c := range m.Cells {
			lines = AppendNew(lines, "- "+m.RunOf(c).Machine()+"\n")
		}
	}
	return strings.Join(lines, "")
}

// CellMachines names the builds and machines behind the cells, and the cells that other work may have disturbed.
func CellMachines(m Measured) string {
	var lines, loaded []string
	for _, c := range m.Cells {
		run := m.RunOf(c)
		line := fmt.Sprintf("- Measured with Gracchus %s, on %s.\n", run.Gracchus, run.Machine())
		lines = AppendNew(lines, line)
		if run.Load > BusyLoad {
			loaded = append(loaded, "`"+c.Name+"`")
		}
	}
	const mostNames = 20
	if len(loaded) > mostNames {
		loaded = append(loaded[:mostNames], fmt.Sprintf("and %d more", len(loaded)-mostNames))
	}
	if len(loaded) > 0 {
		lines = append(lines, fmt.Sprintf("- The load average was above %d when the runs of these cases began: %s.\n", BusyLoad,
			strings.Join(loaded, ", ")))
	}
	return strings.Join(lines, "")
}

// BusyLoad is the load average above which a run is not reliable. (Building the programs causes
// some load, too.)
const BusyLoad = 2

func AppendNew[T comparable](list []T, item T) []T {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}
