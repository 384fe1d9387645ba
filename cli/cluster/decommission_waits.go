package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/moves"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// checkNoWaits returns an error if one of the brokers in ids, which are to be decommissioned, has a replica of a waiting partition.
// Such a replica may have records that no other replica has, so it must stay, even if its broker is down.
func checkNoWaits(ctx context.Context, cl moves.Cluster, s *moves.State, ids []int32) error {
	var running []int32
	for _, b := range s.Brokers {
		if b.Err == nil { // the plan of the decommission reports the brokers with errors
			running = append(running, b.ID)
		}
	}
	waits, err := admin.AskWaits(ctx, cl.Client, running, cl.Timeout)
	if err != nil {
		return fmt.Errorf("cannot tell whether partitions wait for replicas: %w", err)
	}
	isDecommissioned := func(id int32) bool { return slices.Contains(ids, id) }
	var affected []replicastatus.Wait
	for _, p := range s.Partitions {
		wait := waits.Of(p.Topic, p.Partition)
		if wait != nil && slices.ContainsFunc(p.Replicas, isDecommissioned) {
			affected = append(affected, *wait)
		}
	}
	if len(affected) == 0 {
		return nil
	}
	// Describe the first problem in the words of gracchus doctor: what is wrong, and what to do.
	problem := diagnose.Waits(affected)[0]
	return fmt.Errorf("the replicas of %s must stay while it waits. %s %s", problem.Affected[0], problem.What, problem.Do)
}
