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
	Effect string        // what clients notice
	Advice string
}

func (b FullBudget) problem(broker int32) Problem {
	often := fmt.Sprintf("%s in the last %.0f minutes", number(int(b.Times), "time", "times"), BudgetPeriod.Minutes())
	if b.Waits {
		often += fmt.Sprintf(", with a mean wait of %v", (b.Waited / time.Duration(b.Times)).Round(time.Millisecond))
	}
	return Problem{Level: Warning, Check: CheckFullBudget, Do: b.Advice,
		What: fmt.Sprintf("The budget %s of broker %d was full %s. It limits %s to %s. %s", b.Name, broker, often, b.What, b.Limit, b.Effect)}
}
