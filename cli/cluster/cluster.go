// Package cluster has the command "cluster", and the commands of "topic" that move replicas. Package moves reads the cluster's state
// and carries out moves, and its package plan chooses them.
//
// Damage is open until the broker has repaired it or given it up. A survey asks all brokers about their damage.
package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/moves"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// Command returns the commands for the brokers of a cluster.
func Command() *cobra.Command {
	cmd := cmdline.WithJSON(&cobra.Command{
		Use:   "cluster",
		Short: "Show the brokers, balance them, or empty one",
		Long: `Shows the brokers of a Kafka cluster with their racks, versions and sizes, and
which is the controller. The commands below it move partitions between brokers.

` + exit.Help,
		Example: `  gracchus cluster
  gracchus cluster balance
  gracchus cluster decommission 4 --execute`,
	})
	c := connect.AddFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 { // an unknown subcommand
			return cmdline.NeedsCommand(cmd, args)
		}
		return withMoves(cmd, c, func(ctx context.Context, cl moves.Cluster) error {
			described, err := describeCluster(ctx, cmd, cl)
			if err != nil {
				return err
			}
			return cmdline.PrintResult(cmd, described, func() error { return described.print(cmd) })
		})
	}
	cmd.AddCommand(balanceCommand(c), replicateInternalTopicsCommand(c), decommissionCommand(c))
	cmd.AddCommand(movesCommand(c), resumeCommand(c), cancelCommand(c), lossesCommand(c))
	cmd.AddCommand(damageCommand(c), scrubCommand(c), skipDamageCommand(c))
	return cmd
}

// Described is the result of "cluster --json".
type Described struct {
	ID         string            `json:"id"`
	Controller int32             `json:"controller"`
	Brokers    []describedBroker `json:"brokers"`
	Moving     int               `json:"moving"` // the number of partitions that are being reassigned

	deletions []replicastatus.Deletion
}

type describedBroker struct {
	ID        int32  `json:"id"`
	Running   bool   `json:"running"`
	Address   string `json:"address"`
	Rack      string `json:"rack"`
	Version   string `json:"version"`
	Replicas  int    `json:"replicas"`
	Leaders   int    `json:"leaders"`
	Bytes     *int64 `json:"bytes"`
	FreeBytes *int64 `json:"freeBytes"`
}

// describeCluster lists the running brokers, and also those that are down but still have replicas. Replicas of topics that are being
// deleted count too. A broker's sizes are nil if they are unknown.
func describeCluster(ctx context.Context, cmd *cobra.Command, cl moves.Cluster) (Described, error) {
	progressCtx, erase := output.ShowProgress(ctx, cmd.ErrOrStderr())
	s, err := cl.Read(progressCtx)
	erase()
	if err != nil {
		return Described{}, err
	}
	byID := map[int32]*describedBroker{}
	var asking sync.WaitGroup
	for _, b := range s.Brokers {
		d := &describedBroker{ID: b.ID, Running: true, Address: b.Address, Rack: b.Rack}
		byID[b.ID] = d
		asking.Go(func() { d.Version = cl.Version(ctx, b.ID) })
		if b.Err != nil {
			const noBrokerMessage = ""
			warning := explain.For(b.Err, noBrokerMessage, "the sizes of broker %d", b.ID).Error()
			output.Warn(cmd.ErrOrStderr(), connect.RewordMissingRequest(warning))
			continue
		}
		d.Bytes = new(int64)
		for _, log := range b.Logs {
			*d.Bytes += log.Bytes
		}
		if b.Free >= 0 { // -1 means unknown
			d.FreeBytes = &b.Free
		}
	}
	asking.Wait()
	for _, p := range s.Partitions {
		for _, id := range p.Replicas {
			if byID[id] == nil {
				byID[id] = &describedBroker{ID: id}
			}
			byID[id].Replicas++
			if id == p.Leader {
				byID[id].Leaders++
			}
		}
	}
	runningMoves, _ := cl.RunningMoves(ctx) // show the brokers even if they are too old to list moves, or have no controller
	described := Described{ID: s.ClusterID, Controller: s.Controller, Moving: len(runningMoves)}
	described.deletions = deletionsIfKnown(ctx, cl, s.Controller)
	for _, d := range described.deletions {
		for _, id := range d.Brokers {
			if byID[id] == nil {
				byID[id] = &describedBroker{ID: id}
			}
		}
	}
	for _, b := range byID {
		described.Brokers = append(described.Brokers, *b)
	}
	slices.SortFunc(described.Brokers, func(a, b describedBroker) int { return cmp.Compare(a.ID, b.ID) })
	return described, nil
}

// deletionsIfKnown returns the topics that are being deleted, or nil if the controller does not tell.
func deletionsIfKnown(ctx context.Context, cl moves.Cluster, controller int32) []replicastatus.Deletion {
	ctx, cancel := context.WithTimeout(ctx, admin.WarningPatience)
	defer cancel()
	deletions, _ := admin.Deletions(ctx, cl.Client, controller)
	return deletions
}

func (d Described) print(cmd *cobra.Command) error {
	table := output.NewTable(cmd.OutOrStdout(), "BROKER", "STATE", "ADDRESS", "RACK", "VERSION", "REPLICAS", "LEADERS", "SIZE", "FREE")
	for _, b := range d.Brokers {
		state := "running"
		if !b.Running {
			state = "down"
		} else if b.ID == d.Controller {
			state = "controller"
		}
		table.Add(b.ID, state, b.Address, b.Rack, b.Version, b.Replicas, b.Leaders, bytesCell(table, b.Bytes), bytesCell(table, b.FreeBytes))
	}
	if err := table.Print(); err != nil {
		return err
	}
	if d.Moving > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "Moving: %s. See gracchus cluster moves.\n", text.Count(d.Moving, "partition"))
	}
	for _, problem := range diagnose.Deletions(d.deletions) {
		output.Warn(cmd.ErrOrStderr(), problem.Line())
	}
	return nil
}

// bytesCell returns bytes with a unit for a terminal, and as a number for a pipe.
func bytesCell(t *output.Table, bytes *int64) any {
	isTerminal := t.Width != 0
	if bytes == nil || !isTerminal {
		return bytes
	}
	return plan.Size(*bytes)
}

func balanceCommand(c *connect.Flags) *cobra.Command {
	var excluded []int32
	cmd := &cobra.Command{
		Use:   "balance",
		Short: "Even out bytes and leaders over the brokers",
		Long: `Moves few replicas so that each broker is within 5 % of the average bytes, as far
as racks and the sizes of partitions allow. It fills new brokers, spreads the
replicas of each partition over the racks, and evens out the leaders.

` + PlanHelp,
		Example: `  gracchus cluster balance
  gracchus cluster balance --execute --throttle 200MB`,
		Args: cmdline.Exactly(0, ""),
	}
	flags := AddPlanFlags(cmd)
	cmd.Flags().Int32SliceVar(&excluded, "exclude", nil, "`ids` of brokers that neither get nor lose replicas, with commas")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return flags.run(cmd, c, moveJob{
			plan: func(cl plan.Cluster) (plan.Plan, error) { return plan.Balance(cl, excluded) },

			remindsOfInternalTopics: true,
		})
	}
	return cmd
}
