package cluster

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/moves"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/cli/output"
)

// warnOfLostPriorities warns if the moves would break the priority of a queue, which delivers the records of one topic before those of
// another. Each broker applies a priority only among the partitions that it leads, so it works only while the queue's topics have the
// same leaders.
func warnOfLostPriorities(ctx context.Context, cl moves.Cluster, notes io.Writer, all []plan.Move) {
	// Queues that do not respond in this time are skipped. That is acceptable, because "gracchus doctor" makes the same check.
	const timeout = 2 * time.Second
	if len(all) == 0 {
		return
	}
	newLeaders := map[plan.ID]int32{}
	for _, m := range all {
		newLeaders[m.ID] = m.To[0] // the first replica is the preferred leader
	}
	for _, q := range admin.VisibleQueues(ctx, cl.Client, timeout) {
		// Check the queue as it would be after the moves.
		moved := false
		for i, p := range q.Partitions {
			if leader, found := newLeaders[plan.ID{Topic: p.Topic, Partition: p.Partition}]; found && leader != p.Leader {
				q.Partitions[i].Leader = leader
				moved = true
			}
		}
		problems := diagnose.PriorityProblems(&q)
		if moved && len(problems) > 0 {
			remedy := problems[0].Do
			output.Warn(notes, fmt.Sprintf("after these moves, the priority of queue %s does not work, "+
				"because its topics have different leaders. %s",
				q.Name, remedy))
		}
	}
}
