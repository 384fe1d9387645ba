package cluster

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
)

const shownMoves = 30

// printPlan prints the moves. The summary goes to the standard error, so that a pipe gets only one table.
func printPlan(cmd *cobra.Command, p plan.Plan, rate int64) error {
	out := cmd.ErrOrStderr()
	if len(p.Moves) == 0 {
		fmt.Fprintln(out, "Nothing needs to move.")
		return nil
	}
	table := output.NewTable(cmd.OutOrStdout(), "TOPIC", "PARTITION", "FROM", "TO", "COPY")
	newReplicas := 0
	incoming := map[int32]int64{} // the bytes that each broker receives
	isTerminal := table.Width != 0
	for i, m := range p.Moves {
		if !isTerminal || i < shownMoves {
			table.Add(m.Topic, m.Partition, plan.List(m.From), plan.List(m.To), bytesCell(table, &m.Bytes))
		}
		added := m.Added()
		for _, id := range added {
			newReplicas++
			incoming[id] += m.Bytes / int64(len(added)) // m.Bytes is the sum for all new replicas
		}
	}
	if err := table.Print(); err != nil {
		return err
	}
	if more := len(p.Moves) - len(table.Rows); more > 0 {
		fmt.Fprintf(out, "… and %d more; a pipe or --json gets all.\n", more)
	}
	var lines [][2]string
	var most int64 // the most bytes that any broker receives
	for _, b := range p.Brokers {
		most = max(most, incoming[b.ID])
		change := fmt.Sprintf("%s → %s, replicas %d → %d, leaders %d → %d",
			plan.Size(b.Before.Bytes), plan.Size(b.After.Bytes), b.Before.Replicas, b.After.Replicas, b.Before.Leaders, b.After.Leaders)
		lines = append(lines, [2]string{fmt.Sprint("broker ", b.ID), change})
	}
	fmt.Fprintf(out, "\n%s\nThe plan changes %s, and copies %s with %s.",
		output.Columns(lines), text.Count(len(p.Moves), "partition"), text.Count(newReplicas, "replica"), plan.Size(p.Bytes))
	// The throttle is per broker, so the busiest broker decides the time. A time of a second or less is not mentioned.
	if rate > 0 && most > rate {
		fmt.Fprintf(out, " With a throttle of %s/s, that takes about %s or more.", plan.Size(rate), secondsText(most/rate))
	}
	fmt.Fprintln(out)
	return nil
}

func printMinISRChanges(cmd *cobra.Command, changes []plan.MinISRChange) {
	for _, c := range changes {
		fmt.Fprintf(cmd.ErrOrStderr(), "The plan raises min.insync.replicas of %s from %d to %d.\n", c.Topic, c.From, c.To)
	}
}

func (f *PlanFlags) fewerRacksText(partitions []plan.ID) string {
	why := "The rack of a broker that does not run is unknown, so the plan may lose a rack."
	if f.ignoreRacks {
		why = "With --ignore-racks, the plan does not keep them apart."
	}
	return fmt.Sprintf("warning: replicas will share a rack in %s, such as %s, so the failure of that rack takes several copies at once. "+
		"%s When a broker runs in another rack, gracchus cluster balance separates them.",
		text.Count(len(partitions), "partition"), partitions[0], why)
}
