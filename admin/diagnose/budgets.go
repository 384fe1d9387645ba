package diagnose

import (
	"fmt"
	"time"
)

// BudgetPeriod is how long a broker reports a budget that was full.
const BudgetPeriod = 10 * time.Minute

// FullBudget is a budget of a broker that was full within BudgetPeriod.
type FullBudget struct {
	Name   string // the label of its metrics
	What   string
	Limit  string // with its unit
	Waits  bool   // work has waited, and was not refused
	Times  int64
	Waited time.Duration // all times together
	// Needed replaces Times for a budget that is too small right now. It is the use, with its unit.
	Needed string
	Effect string // what clients notice
	Advice string
}

func (b FullBudget) problem(broker int32) Problem {
	return Problem{Level: Warning, Check: CheckFullBudget, Do: b.Advice,
		What: fmt.Sprintf("The budget %s of broker %d %s. It limits %s to %s. %s", b.Name, broker, b.shortage(), b.What, b.Limit, b.Effect)}
}

// shortage returns the predicate of the sentence about the budget.
func (b FullBudget) shortage() string {
	if b.Needed != "" {
		return "is too small for " + b.Needed
	}
	often := fmt.Sprintf("was full %s in the last %.0f minutes", number(int(b.Times), "time", "times"), BudgetPeriod.Minutes())
	if b.Waits && b.Times > 0 {
		often += fmt.Sprintf(", with a mean wait of %v", (b.Waited / time.Duration(b.Times)).Round(time.Millisecond))
	}
	return often
}
