package txn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// The command aborts two kinds of transactions. If a coordinator knows the transaction (Coordinator ≥ 0), the command fences the
// producer, and the coordinator aborts. For a hanging transaction, the command writes the abort markers itself.

func hasCoordinator(t diagnose.Transaction) bool { return t.Coordinator >= 0 }

// SecondLook is the pause before "txn abort" reads the transactions a second time. It aborts only those that are unchanged then.
// For a moment after a change of coordinators, no coordinator lists a transactional id, so a live transaction looks hanging.
var SecondLook = time.Second

type abortFlags struct {
	selection      // the transactional ids and --producer-id
	hanging, force bool
}

func abortCommand(c *connect.Flags) *cobra.Command {
	var a abortFlags
	abort := cmdline.WithJSON(cmdline.WithYes(&cobra.Command{
		Use:   "abort (TRANSACTIONAL-ID... | --producer-id ID | --hanging)",
		Short: "Abort transactions, so that consumers can go on",
		Long: `Aborts transactions. Consumers with read_committed skip their records and go on.
On a terminal the command asks first.

The coordinator aborts an Ongoing transaction in all of its partitions, and fences the
producer: if that still runs, it must start again. A Hanging transaction gets an
abort marker in each partition in which it hangs.`,
		Example: `  gracchus txn abort billing-1
  gracchus txn abort --producer-id 4017
  gracchus txn abort --hanging --yes`,
		RunE: func(cmd *cobra.Command, args []string) error {
			a.ids = args
			hasSelection := !a.selection.empty()
			if hasSelection == a.hanging { // exactly one of the two is needed
				return exit.Usagef("%s needs either --hanging, or a transactional id or --producer-id; gracchus txn list --open shows them",
					cmd.CommandPath())
			}
			return a.run(cmd, c)
		},
	}))
	a.selection.addFlags(abort, c)
	abort.Flags().BoolVar(&a.hanging, "hanging", false, "all transactions that hang")
	abort.Flags().BoolVar(&a.force, "force", false,
		"also a transaction in the state Unknown; if its producer commits, it is lost in some partitions")
	return abort
}

// run chooses the transactions, asks the user, reads them again after SecondLook, and aborts those that have not changed.
func (a *abortFlags) run(cmd *cobra.Command, c *connect.Flags) error {
	var chosen []diagnose.Transaction
	var incomplete error // why the listing may lack transactions
	err := c.Do(cmd, func(ctx context.Context, cl connect.Cluster) (err error) {
		var all []diagnose.Transaction
		all, incomplete = readTransactions(ctx, cl)
		chosen, err = a.choose(all)
		if err != nil || len(chosen) == 0 { // an incomplete listing may be the reason, so report it too
			return errors.Join(incomplete, err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if len(chosen) == 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "No transaction hangs.")
		return a.print(cmd, nil) // prints an empty list with --json
	}
	what := admin.TransactionName(chosen[0])
	if len(chosen) > 1 {
		what = text.Count(len(chosen), "transaction")
	}
	if err := cmdline.Confirm(cmd, "Abort %s? Consumers with read_committed will never get these records.", what); err != nil {
		return err
	}
	if err := async.Sleep(cmd.Context(), SecondLook); err != nil {
		return err
	}
	return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
		current, listingErr := readTransactions(ctx, cl)
		var errs []error
		var aborted []diagnose.Transaction
		for _, t := range chosen {
			var err error
			switch {
			case !slices.ContainsFunc(current, func(u diagnose.Transaction) bool { return admin.SameTransaction(t, u) }):
				err = fmt.Errorf("%s has changed meanwhile, and was left alone", admin.TransactionName(t))
			case hasCoordinator(t):
				err = admin.AwaitCoordinator(ctx, func() error { return admin.FenceProducer(ctx, cl, t) })
			default:
				err = admin.WriteAbortMarkers(ctx, cl.Admin, t)
			}
			errs = append(errs, err)
			if err == nil {
				aborted = append(aborted, t)
			}
		}
		// An incomplete listing does not matter if the user has named the transactions, and their coordinators have aborted them
		// all. A coordinator knows all partitions of its transactions, even those that the listing has missed.
		lacksCoordinator := func(t diagnose.Transaction) bool { return !hasCoordinator(t) }
		coordinatorsAbortedAll := len(aborted) == len(chosen) && !slices.ContainsFunc(chosen, lacksCoordinator)
		if a.hanging || !coordinatorsAbortedAll {
			errs = append(errs, listingErr)
		}
		printErr := a.print(cmd, aborted)
		errs = append(errs, printErr)
		return errors.Join(errs...)
	})
}

// choose returns the transactions to abort. It returns an error if one that was asked for cannot be aborted. all comes from
// readTransactions, which puts the hanging transactions first.
func (a *abortFlags) choose(all []diagnose.Transaction) (chosen []diagnose.Transaction, err error) {
	var selected []diagnose.Transaction
	if a.hanging {
		selected = slices.DeleteFunc(all, hasCoordinator)
	} else {
		selected, err = a.selection.filter(all)
		if err != nil {
			return nil, err
		}
	}
	hangs := map[int64]bool{} // by producer id: its hanging transaction is chosen
	for _, t := range selected {
		switch {
		case hangs[t.ProducerID]:
			// Leave the producer's later transaction alone: only the hanging one holds consumers up.
		case t.State == diagnose.UnknownOwner && !a.force: // the command cannot tell whether a coordinator knows the transaction
			return nil, fmt.Errorf("%s may still be in use: %s. Repeat this while all brokers run, as a user with DESCRIBE on all "+
				"transactional ids, or add --force", admin.TransactionName(t), t.Doubt)
		case t.Ending():
			return nil, fmt.Errorf("%s is in the state %s: its coordinator ends it as soon as all of its partitions have a leader and enough "+
				"in-sync replicas", admin.TransactionName(t), t.State)
		case !t.Open():
			return nil, exit.Errorf(exit.NotFound, "%s has no open transaction: its state is %s", t.ID, t.State)
		default:
			chosen = append(chosen, t)
			hangs[t.ProducerID] = !hasCoordinator(t)
		}
	}
	return chosen, nil
}

// print shows the aborted transactions as they were before.
func (a *abortFlags) print(cmd *cobra.Command, aborted []diagnose.Transaction) error {
	if cmdline.WantsJSON(cmd) {
		return output.JSON(cmd.OutOrStdout(), showTransactions(aborted))
	}
	for _, t := range aborted {
		fmt.Fprintf(cmd.OutOrStdout(), "aborted %s in %s\n", output.Printable(admin.TransactionName(t)),
			text.Count(len(t.Partitions), "partition"))
	}
	return nil
}
