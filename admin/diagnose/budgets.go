package diagnose

import (
	"fmt"
	"time"
)

// BudgetPeriod is how long a broker reports a budget that was full.
const BudgetPeriod = 10 * time.Minute

// FullBudget describes a budget of a broker that was full within BudgetPeriod.
type FullBudget struct {
	Name   string        // the budget's name, as in the labels of its metrics
	What   string        // what the budget limits
	Limit  string        // the limit as a text, with its unit
	Waits  bool          // work waits when the budget is full; otherwise it is refused
	Times  int64         // how often it was full
	Waited time.Duration // the total time of all waits
	// Needed is set instead of Times if the budget is too small right now. It is the amount that is needed, with its unit.
	Needed string
	Effect string // what clients notice
	Advice string // what the operator can do
}

func (b FullBudget) problem(broker int32) Problem {
	return Problem{
		Level: Warning,
		Check: CheckFullBudget,
		Do:    b.Advice,
		What:  fmt.Sprintf("The budget %s of broker %d %s. It limits %s to %s. %s", b.Name, broker, b.shortage(), b.What, b.Limit, b.Effect),
	}
}

// shortage returns the part of the sentence that says how the budget was short, such as "was full 3 times in the last 10
// minutes".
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
