// Package apply has the command "apply", which makes a cluster (the target) match a YAML file. Package admin/declared makes the
// plan of the differences. A plan is a sequence of steps, and the changes within a step do not depend on each other. A run
// carries out one plan.
//
// A refusal is a difference that no change can remove, such as fewer partitions.
package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/declared"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// ErrDataLoss means that a change needs --allow-data-loss.
var ErrDataLoss = errors.New("can delete records")

type options struct{ execute, check, export, allowDataLoss bool }

// Command returns the command that changes a cluster to match a YAML file.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "apply FILE [--execute | --check] | --export",
		Short: "Make topics, queues, relay topics, ACLs, quotas and rules as a YAML file says",
		Long: `Makes topics, queues, relay topics, ACLs, quotas and rules for topics as a YAML file says. It
only shows the differences, until you add --execute. You can repeat it. If FILE is -, the
command reads the standard input.

  topics:
    orders: {partitions: 3, config: {retention.ms: 30d}}
  queues:
    billing: {topics: [orders]}
  streams:
    word-count: {config: {streams.num.standby.replicas: 1}}
  relays:
    orders.in: {routes: {orders: "#"}}
  acls:
    User:shop:
      - {topic: orders.in, allow: [Write]}
  quotas:
    - {user: shop, config: {producer_byte_rate: 1048576}}
  rules:
    shop: {topics: 'orders|prices', protect: true, partitions: {max: 12}}

If the file names something, such as a topic or a user, it must list all its settings, ACLs
or quotas. The command removes those that are not listed. Anything that the file does not
name stays as it is. The command never deletes a topic or a queue.
docs/reference/apply.md describes the file.

` + exit.Help + `
With --check, 10 means that the cluster differs.`,
		Example: `  gracchus apply --export > cluster.yaml
  gracchus apply cluster.yaml
  gracchus apply cluster.yaml --execute
  gracchus apply cluster.yaml --check`,
	}
	var o options
	c := connect.AddFlags(cmd)
	cmd.Flags().BoolVar(&o.execute, "execute", false, "make the changes")
	cmd.Flags().BoolVar(&o.allowDataLoss, "allow-data-loss", false,
		"also make changes that can delete records, such as a shorter retention, or the end of a rule's protection")
	cmd.Flags().BoolP("yes", "y", false, "do not ask before ACLs lock out the brokers or you")
	cmd.Flags().BoolVar(&o.check, "check", false, "change nothing, and exit with 10 if the cluster differs")
	cmd.Flags().BoolVar(&o.export, "export", false, "print the file for the cluster as it is")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		hasOtherOption := o.execute || o.check || o.allowDataLoss
		switch {
		case o.export && (len(args) > 0 || hasOtherOption):
			return exit.Usagef("--export takes no file and changes nothing; write gracchus apply --export > FILE")
		case o.export:
			return withTarget(cmd, c, func(t target) error {
				return t.call(cmd.Context(), func(ctx context.Context) error { return export(ctx, cmd, t) })
			})
		case o.check && o.execute:
			return exit.Usagef("--check changes nothing, so it cannot be combined with --execute")
		case len(args) != 1:
			return exit.Usagef("gracchus apply needs one file, or --export; see gracchus apply --help")
		}
		file, err := load(cmd, args[0])
		if err != nil {
			return err
		}
		return withTarget(cmd, c, func(t target) error { return o.apply(cmd, t, file) })
	}
	return cmd
}

// load reads and checks a file.
func load(cmd *cobra.Command, name string) (*declared.File, error) {
	in, name, err := cmdline.OpenInput(cmd, name)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	data, err := io.ReadAll(io.LimitReader(in, declared.MaxFileBytes+1)) // one byte more lets Parse notice a file that is too large
	if err != nil {
		return nil, err
	}
	file, err := declared.Parse(name, data)
	if err != nil {
		return nil, exit.With(exit.Usage, listErrors(cmd.ErrOrStderr(), err))
	}
	return file, nil
}

// export prints the file that describes the cluster as it is.
func export(ctx context.Context, cmd *cobra.Command, t target) error {
	ctx, erase := output.ShowProgress(ctx, cmd.ErrOrStderr())
	defer erase()
	var cluster *declared.Cluster
	err := admin.AwaitCoordinator(ctx, func() (err error) {
		cluster, err = declared.ReadAll(ctx, t.Client.Client)
		return err
	})
	if err != nil {
		return err
	}
	data, warnings, err := declared.Export(ctx, cluster)
	erase()
	if err != nil {
		return err
	}
	for _, w := range warnings {
		output.Warn(cmd.ErrOrStderr(), w)
	}
	return output.Write(cmd.OutOrStdout(), string(data))
}

// apply shows the plan, and carries it out if the options say so.
func (o options) apply(cmd *cobra.Command, t target, file *declared.File) error {
	ctx, erase := output.ShowProgress(cmd.Context(), cmd.ErrOrStderr())
	defer erase()
	notes := afterErase{cmd.ErrOrStderr(), erase}
	makePlan := t.plan
	if o.execute {
		makePlan = t.settledPlan // first waits until the brokers agree on the ACLs
	}
	plan, err := makePlan(ctx, file)
	if err == nil && o.execute && plan.Changes() > 0 {
		t.unreachable = t.findUnreachable(ctx, t.brokers)
	}
	erase()
	if err != nil {
		return err
	}
	if err := output.Write(cmd.OutOrStdout(), format(plan)); err != nil {
		return err
	}
	for _, w := range plan.Warnings {
		output.Warn(notes, w)
	}
	risk := lossError(plan)
	switch {
	case !plan.Differs():
		fmt.Fprintln(notes, "The cluster is as the file says.")
		return nil
	case o.check:
		reasons := append(plan.Refusals, errors.New("the cluster differs from the file"))
		return exit.With(exit.Differs, listErrors(notes, reasons...))
	case len(plan.Refusals) > 0:
		return fmt.Errorf("%w. Nothing has changed", listErrors(notes, plan.Refusals...))
	case o.execute && risk != nil && !o.allowDataLoss:
		return risk
	}
	r := &run{target: t, plan: plan, notes: notes}
	steps, err := r.validateAndOrder(ctx)
	if err != nil {
		deniedPreview := !o.execute && admin.IsDenial(err) // a user who lacks the rights for the changes still gets the preview
		if !deniedPreview {
			return fmt.Errorf("nothing has changed: %w", err)
		}
		output.Warn(notes, "this user cannot make the changes, so the brokers have not checked them all: "+err.Error())
	}
	changes := text.Count(plan.Changes(), "change")
	if !o.execute {
		fmt.Fprintf(notes, "Nothing has changed. Add %s to make %s.\n", flagsToExecute(plan), changes)
		return nil
	}
	erase()
	if err := cmdline.ConfirmLockout(cmd, plan.Lockout); err != nil {
		return err
	}
	r.warnOfUnreachable()
	lastStepChecks, err := r.execute(ctx, steps) // verifyResult runs these checks, to see whether the brokers have the last changes
	if err != nil {
		return err
	}
	if err := r.verifyResult(ctx, file, lastStepChecks); err != nil {
		return err
	}
	fmt.Fprintf(notes, "Made %s. The cluster is as the file says.\n", changes)
	return nil
}

// flagsToExecute returns the flags that the user must add to carry out a plan.
func flagsToExecute(plan *declared.Plan) string {
	flags := "--execute"
	if lossError(plan) != nil {
		flags += " --allow-data-loss"
	}
	if plan.Lockout == admin.IrreversibleLockout {
		flags += " --yes"
	}
	return flags
}

const maxNames = 5

// lossError returns an error if a plan needs --allow-data-loss.
func lossError(plan *declared.Plan) error {
	if losses := plan.Losses(); len(losses) > 0 {
		return fmt.Errorf("nothing has changed, because the change of %s %w; correct the file, or add --allow-data-loss",
			text.List(losses, maxNames), ErrDataLoss)
	}
	if rules := plan.Unprotecting(); len(rules) > 0 {
		return fmt.Errorf("nothing has changed, because after the change of the %s %s, clients %w; correct the file, or add --allow-data-loss",
			text.Plural(len(rules), "rule", "rules"), text.List(rules, maxNames), ErrDataLoss)
	}
	if doubt := plan.Doubt(); doubt != nil { // it is unknown whether a change deletes records
		return fmt.Errorf("nothing has changed, because %w; repeat the command, or add --allow-data-loss", doubt)
	}
	return nil
}

// afterErase is a writer that erases the progress line from the terminal before each write.
type afterErase struct {
	out   io.Writer
	erase func()
}

func (w afterErase) Write(p []byte) (int, error) {
	w.erase()
	return w.out.Write(p)
}

// listErrors prints all errors but the last, one a line. It returns the last, which the program prints when it exits.
// If the first error is a joined one, each of its parts gets a line.
func listErrors(out io.Writer, errs ...error) error {
	if joined, ok := errs[0].(interface{ Unwrap() []error }); ok {
		errs = slices.Concat(joined.Unwrap(), errs[1:])
	}
	for _, err := range errs[:len(errs)-1] {
		fmt.Fprintln(out, "gracchus:", output.Printable(err.Error()))
	}
	return errs[len(errs)-1]
}
