package sizing

import (
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// Budget describes a budget, pool, count or pace that follows the machine. The table in docs/reference/limits.md and the
// advice of doctor come from these descriptions. The texts are plain, but the table shows names of settings and errors as code.
type Budget struct {
	// Name is the Name of its budget.Usage, and the label in the metrics. It is empty if nothing reports a usage, as for a pace.
	Name    string
	What    string // such as "memory for transactional ids"
	Follows string // such as "a sixteenth of the heap"
	Unit    Unit
	Value   func(Machine) int64
	Setting string // replaces the value; empty if there is none
	// Waits is true if work waits while the budget is full, and false if it is refused. doctor ignores short waits.
	Waits    bool
	WhenFull string // what clients notice, in whole sentences
	Advice   string // what to do, in one sentence; only with a Name
	// Check names the check of doctor that already reports this budget, and has the advice.
	Check string
	// HarmlessRate is how many refusals a second doctor ignores, because each costs little.
	HarmlessRate int64
}

// Unit is the unit of a budget's limit and use.
type Unit int

// The units.
const (
	Bytes Unit = iota
	Count
	BytesPerSecond
)

// Format returns a value in this unit for people, such as "64 MiB" or "2,000".
func (u Unit) Format(value int64) string {
	size := strings.NewReplacer(".0\u00a0", " ", "\u00a0", " ").Replace(text.Bytes(value, text.Binary))
	switch u {
	case Bytes:
		return size
	case BytesPerSecond:
		return size + "/s"
	}
	return text.Thousands(value)
}

// Budgets lists all budgets in the order of the table. The file that derives a budget also describes it.
var Budgets = slices.Concat(
	// Connections, requests and responses.
	serverBudgets, handlerBudgets,

	// Fetches.
	fetchBudgets,

	// Replication and storage.
	replicationBudgets, logBudgets,

	// The controller and metadata.
	controllerBudgets, metadataBudgets,

	// Coordinators and features.
	stateBudgets, remoteBudgets, consoleBudgets, workBudgets,
)

// Named returns the budget with a name.
func Named(name string) (Budget, bool) {
	i := slices.IndexFunc(Budgets, func(b Budget) bool { return b.Name == name })
	if i < 0 {
		return Budget{}, false
	}
	return Budgets[i], true
}
