package sizing

import (
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// Budget describes a limit whose value depends on the host, such as an amount of memory or a number of goroutines. It is
// "full" while its use has reached the limit. A Budget enforces nothing. The table in docs/design/budgets.md, and the advice
// of the command "gracchus doctor", are generated from it. Its texts have no Markdown.
type Budget struct {
	// Name is the name under which the running broker reports the use (budget.Usage), and the label in the metrics. It is
	// empty for a limit whose use is not reported.
	Name string
	// Metric is set only if Name is empty. It names the metric that shows the effect of the limit.
	Metric string

	What     string // such as "memory for transactional ids"; doctor says "It limits WHAT to 48 MiB"
	Follows  string // how the value depends on a host with at least 1 GiB, such as "1/16 of the heap", or "nothing" and a reason
	Unit     Unit
	Value    func(Host) int64
	Setting  string // the setting that overrides the value; empty if there is none
	WhenFull string // what clients notice, in whole sentences

	// The fields below are for doctor, and need a Name.

	Advice string // what to do, in one sentence
	// Check names another check of doctor that already reports this budget. If it is set, Advice is not needed.
	Check string
	// Waits is true if work waits while the budget is full. It is false if the work is refused, or gets less than it asked for.
	// doctor ignores short waits.
	Waits bool
	// HarmlessRate is the number of refusals per second that doctor tolerates, because each costs little.
	HarmlessRate int64
	// HarmlessFor is how long the budget may be full without a break, before doctor reports it.
	HarmlessFor time.Duration
	// ByUse makes doctor report the budget only while its use exceeds its limit, and not because work has waited or was refused.
	ByUse bool
}

const (
	// burstDuration is for work that comes all at once, at a start or a fail-over. It is a value for HarmlessFor, as is
	// catchUpDuration.
	burstDuration = 2 * time.Minute
	// catchUpDuration is for work that catches up afterwards, and for which no request waits.
	catchUpDuration = 8 * time.Minute
)

// Unit is the unit of a budget's limit and use.
type Unit int

const (
	Bytes Unit = iota
	Count
)

// Format returns a value in this unit for people, such as "64 MiB" or "2,000".
func (u Unit) Format(value int64) string {
	if u == Count {
		return text.Thousands(value)
	}
	// Drop a fraction of ".0", and replace the no-break space before the unit by a plain one.
	return strings.NewReplacer(".0\u00a0", " ", "\u00a0", " ").Replace(text.Bytes(value, text.Binary))
}

// Budgets lists all budgets in the order of the table. Each part is defined beside the methods of Host that compute its values.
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
