package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/moves"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// PlanHelp is a part of the help of each command that moves replicas.
const PlanHelp = `It only shows the plan, until you add --execute. Then it sets a throttle, shows the
progress, and removes the throttle at the end. After Ctrl-C the moves continue:
see gracchus cluster resume and gracchus cluster cancel.`

// PlanFlags are the flags of the commands that move replicas.
type PlanFlags struct {
	execute, noWait, ignoreRacks bool
	throttle                     string
}

// AddPlanFlags adds the flags to a command.
func AddPlanFlags(cmd *cobra.Command) *PlanFlags {
	f := &PlanFlags{}
	flags := cmd.Flags()
	flags.BoolVar(&f.execute, "execute", false, "move the replicas")
	flags.StringVar(&f.throttle, "throttle", "50MB", "how many `bytes` a second each broker may replicate, or off")
	flags.BoolVar(&f.noWait, "no-wait", false, "end when the moves have begun; finish later with gracchus cluster resume")
	flags.BoolVar(&f.ignoreRacks, "ignore-racks", false, "plan as if no broker had a rack")
	cmdline.WithJSON(cmd)
	return f
}

// The range of a throttle, in bytes per second.
const (
	minThrottle = 1000 // a lower number is likely to lack its unit
	maxThrottle = 1e15 // far above the speed of any network
)

// parseThrottle reads bytes per second. It returns 0 for "off".
func parseThrottle(written string) (int64, error) {
	if written == "off" {
		return 0, nil
	}
	rate, ok := text.ParseByteRate(written)
	if !ok || rate < minThrottle || rate > maxThrottle {
		return 0, exit.Usagef("--throttle %q is not accepted: write bytes a second from 1kB on, such as 50MB, or off", written)
	}
	return rate, nil
}

// withMoves connects to the cluster and runs an action, like [connect.Flags.Do]. But moves can take longer than --timeout, so the
// action's context ends only at Ctrl-C. withMoves also chooses the exit code for the action's error.
func withMoves(cmd *cobra.Command, c *connect.Flags, action func(ctx context.Context, cl moves.Cluster) error) error {
	return c.Do(cmd, func(_ context.Context, cl connect.Cluster) error {
		ctx, stop := cmdline.Interruptible(cmd)
		defer stop()
		err := action(ctx, moves.Cluster{Client: cl.Client.Client, Timeout: c.Timeout})
		switch {
		case err == nil:
			return nil
		case errors.As(err, new(*exit.Error)): // it has its exit code already
			return err
		case ctx.Err() != nil:
			return exit.Errorf(exit.Failed, "interrupted; moves that have begun continue with their throttle: "+
				"finish with gracchus cluster resume, or go back with gracchus cluster cancel")
		case errors.As(err, new(plan.UnknownBroker)):
			return exit.Errorf(exit.NotFound, "%w; gracchus cluster shows the brokers", err)
		case exit.CodeOf(err) == exit.Failed: // an ordinary failure, whose text names the cause
			return exit.Classify(err) // wraps err in an error that has this exit code
		}
		return err
	})
}

// explainEarlyInterruption is for the error of a step before the first change. After Ctrl-C there, "cluster resume" would find
// nothing to finish.
func explainEarlyInterruption(ctx context.Context, err error) error {
	if ctx.Err() != nil && (errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx))) {
		return exit.Errorf(exit.Failed, "interrupted before any move has begun: run the command again")
	}
	return err
}

// moveJob has the steps in which the commands that move replicas differ. Only plan is required.
type moveJob struct {
	prepare  func(context.Context, moves.Cluster, *moves.State) error // checks or completes the state before the planning
	plan     func(plan.Cluster) (plan.Plan, error)
	announce func()                                     // says what else the command does; runs only if there is a plan
	detach   func(context.Context, moves.Cluster) error // runs if the command ends before the moves do, with --no-wait
	check    func(context.Context, moves.Cluster) error // runs after the moves

	remindsOfInternalTopics bool // the command is a step of growing a cluster, but does not make the internal topics safer
}

// ExecutedPlan is the result of these commands with --json, also without --execute.
type ExecutedPlan struct {
	plan.Plan
	Throttle         int64   `json:"throttle"` // bytes a second; 0 is none
	Executed         bool    `json:"executed"`
	Finished         bool    `json:"finished"`
	ThrottledBrokers []int32 `json:"throttledBrokers"` // brokers that were down at the end, so their throttle could not be removed
}

// run makes the job's plan, shows it, and carries it out with --execute.
func (f *PlanFlags) run(cmd *cobra.Command, c *connect.Flags, job moveJob) error {
	rate, err := parseThrottle(f.throttle)
	if err != nil {
		return err
	}
	return withMoves(cmd, c, func(ctx context.Context, cl moves.Cluster) error {
		p, err := f.makePlan(ctx, cmd, cl, job)
		if err != nil {
			return explainEarlyInterruption(ctx, err)
		}
		if job.announce != nil {
			job.announce()
		}
		result := ExecutedPlan{Plan: p, Throttle: rate, ThrottledBrokers: []int32{}}
		if !cmdline.WantsJSON(cmd) {
			if err := printPlan(cmd, p, rate); err != nil {
				return err
			}
			printMinISRChanges(cmd, p.MinISR)
		}
		if len(p.NoRoom) > 0 {
			fmt.Fprintf(cmd.ErrOrStderr(),
				"warning: the bytes stay uneven, because there is no room for more on %s. Add disks, or delete records.\n", brokersText(p.NoRoom))
		}
		if len(p.FewerRacks) > 0 {
			fmt.Fprintln(cmd.ErrOrStderr(), f.fewerRacksText(p.FewerRacks))
		}
		// A share group can prefer one topic to another only while both have the same leaders, which moves may change.
		warnOfLostPriorities(ctx, cl, cmd.ErrOrStderr(), p.Moves)
		if f.execute {
			if err := f.carryOut(ctx, cmd, cl, job, &result); err != nil {
				return err
			}
		} else if len(p.Moves) > 0 && !cmdline.WantsJSON(cmd) {
			fmt.Fprintln(cmd.ErrOrStderr(), "Nothing has changed. Add --execute to move the replicas.")
		} else if len(p.MinISR) > 0 && !cmdline.WantsJSON(cmd) {
			fmt.Fprintln(cmd.ErrOrStderr(), "Nothing has changed. Add --execute to change the settings.")
		}
		if job.remindsOfInternalTopics {
			warnOfWeakInternalTopics(ctx, cmd.ErrOrStderr(), cl)
		}
		if cmdline.WantsJSON(cmd) {
			return output.JSON(cmd.OutOrStdout(), result)
		}
		return nil
	})
}

func (f *PlanFlags) makePlan(ctx context.Context, cmd *cobra.Command, cl moves.Cluster, job moveJob) (plan.Plan, error) {
	if err := cl.CheckIdle(ctx); err != nil {
		return plan.Plan{}, err
	}
	ctx, erase := output.ShowProgress(ctx, cmd.ErrOrStderr())
	defer erase()
	s, err := cl.Read(ctx)
	erase()
	if err == nil && job.prepare != nil {
		err = job.prepare(ctx, cl, s)
	}
	if err != nil {
		return plan.Plan{}, err
	}
	input, err := s.ForPlan()
	if err != nil {
		return plan.Plan{}, err
	}
	input.IgnoreRacks = f.ignoreRacks
	progress.Report(ctx, progress.Step{What: "planning the moves of " + text.Count(len(input.Partitions), "partition")})
	return job.plan(input)
}

// carryOut starts the moves of result and, without --no-wait, follows them to their end. It records in result how far it got.
func (f *PlanFlags) carryOut(ctx context.Context, cmd *cobra.Command, cl moves.Cluster, job moveJob, result *ExecutedPlan) (err error) {
	if err := ctx.Err(); err != nil {
		return explainEarlyInterruption(ctx, err)
	}
	progressCtx, erase := output.ShowProgress(ctx, cmd.ErrOrStderr())
	defer erase()
	mover := moves.NewMover(cl)
	unsaved, err := mover.Start(progressCtx, result.Plan, result.Throttle) // unsaved: raises of min.insync.replicas that a later "cluster resume" would not find
	if err != nil {
		return explainEarlyInterruption(ctx, err)
	}
	result.Executed = true
	electReordered(progressCtx, cl, result.Moves)
	erase()
	if len(unsaved) > 0 && len(result.Moves) > 0 {
		output.Warn(cmd.ErrOrStderr(), "gracchus cluster resume will not raise min.insync.replicas, because saving the plan needs "+
			"ALTER_CONFIGS on the cluster. If this command ends before the moves, "+replicateAgain+" after them")
	}
	if f.noWait && len(result.Moves) > 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "The moves have begun. Run gracchus cluster resume to follow them and to remove the throttle.")
		if len(result.MinISR) > len(unsaved) {
			fmt.Fprintln(cmd.ErrOrStderr(), "That command also raises min.insync.replicas.")
		}
		if job.detach == nil {
			return nil
		}
		return job.detach(ctx, cl)
	}
	result.ThrottledBrokers, err = finishMoves(ctx, cmd, cl, result.Moves, nil)
	if err != nil {
		return err
	}
	for _, change := range unsaved {
		if err := mover.MinISR.Raise(ctx, change, raisePrinter(cmd.ErrOrStderr())); err != nil {
			return fmt.Errorf("%w; when that is mended, %s", err, replicateAgain)
		}
	}
	result.Finished = true
	if job.check == nil {
		return nil
	}
	return job.check(ctx, cl)
}

// electReordered elects the preferred leaders of the moves that only reorder replicas. Leaders are normally elected at the end of the
// moves, perhaps by a later "cluster resume". But these moves end at once, so that command would not see them.
func electReordered(ctx context.Context, cl moves.Cluster, all []plan.Move) {
	var reordered []plan.Move
	for _, m := range all {
		if len(m.From) == len(m.To) && len(m.Added()) == 0 {
			reordered = append(reordered, m)
		}
	}
	if len(reordered) > 0 && cl.Confirm(ctx, reordered) == nil { // Confirm waits until all brokers know the new order
		_ = cl.Elect(ctx, idsOfMoves(reordered)) // finishMoves tries again, and reports errors
	}
}

func idsOfMoves(all []plan.Move) []plan.ID {
	ids := make([]plan.ID, len(all))
	for i, m := range all {
		ids[i] = m.ID
	}
	return ids
}
