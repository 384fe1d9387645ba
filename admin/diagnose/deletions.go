package diagnose

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// deletionCause is a broker for which deletions of topics wait. It is down, or it runs and has not deleted its replicas.
type deletionCause struct {
	broker int32
	isDown bool
}

// Deletions returns a problem for each broker for which deletions of topics wait.
func Deletions(deletions []replicastatus.Deletion) []Problem {
	var found causes[deletionCause]
	for _, d := range deletions {
		name := func() string { return d.Topic }
		for _, id := range d.Down {
			found.add(deletionCause{broker: id, isDown: true}, name)
		}
		for _, id := range d.Stuck {
			found.add(deletionCause{broker: id}, name)
		}
	}
	return found.problems(deletionCause.describe)
}

func (c deletionCause) describe(topics int) Problem {
	p := Problem{Level: Warning, Check: CheckWaitingDeletions}
	why := "runs, but has not deleted its replicas"
	p.Do = fmt.Sprintf("Repair the disk that its log names, and restart it; "+
		"or stop it for good, and run gracchus cluster decommission %d --execute if the other brokers are enough for all replicas.", c.broker)
	if c.isDown {
		why = "does not run"
		p.Do = fmt.Sprintf("Start broker %d. %s", c.broker, adviceIfLost(c.broker))
		p.advice = advice{step: startOrMove, broker: c.broker}
	}
	p.What = fmt.Sprintf("The deletion of %s waits for broker %d, which %s, so %s taken.",
		number(topics, "topic", "topics"), c.broker, why, text.Plural(topics, "the name stays", "the names stay"))
	return p
}
