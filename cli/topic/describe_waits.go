package topic

import (
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// describedWait says why a partition waits.
type describedWait struct {
	replicastatus.Wait
	Do string `json:"do"` // advice on how to end the wait, or to give up
}

// describeWait adds the advice to a partition's wait. It returns nil for a partition that does not wait.
func describeWait(wait *replicastatus.Wait) *describedWait {
	if wait == nil {
		return nil
	}
	problems := diagnose.Waits([]replicastatus.Wait{*wait}) // one wait gives one problem
	return &describedWait{Wait: *wait, Do: problems[0].Do}
}

// waitWarnings says which partitions of the topics wait, for whom, and what to do.
func waitWarnings(topics []Described) (warnings []string) {
	var waits []replicastatus.Wait
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.Wait != nil {
				waits = append(waits, p.Wait.Wait)
			}
		}
	}
	for _, problem := range diagnose.Waits(waits) { // partitions that wait for the same brokers are one problem
		warnings = append(warnings, problem.Line())
	}
	return warnings
}
