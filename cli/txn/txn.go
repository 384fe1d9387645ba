// Package txn has the command "txn". A "hanging" transaction is open in partitions, but no coordinator will end it.
package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/recordjson"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Command returns the commands for transactions.
func Command() *cobra.Command {
	return connect.Parent(&cobra.Command{
		Use:     "txn",
		Aliases: []string{"transaction", "transactions"},
		Short:   "List, describe and abort transactions",
		Long: `Lists, describes and aborts transactions. Consumers with read_committed stop at the
first record of an open transaction. Besides Kafka's states there are two more:

  Hanging  it is open in partitions, and no coordinator will ever end it
  Unknown  it is open in partitions, and its transactional id may be hidden by ACLs
           or by a missing coordinator

` + exit.Help,
		Example: `  gracchus txn list --open
  gracchus txn describe billing-1
  gracchus txn abort billing-1
  gracchus txn abort --hanging`,
	}, listCommand, describeCommand, abortCommand)
}

// Shown is a transaction as the commands print it with --json. Null stands for a value that is unknown.
type Shown struct {
	TransactionalID *string          `json:"transactionalId"` // null: it has none, or that is unknown
	ProducerID      int64            `json:"producerId"`
	ProducerEpoch   int16            `json:"producerEpoch"`
	State           string           `json:"state"`
	Coordinator     *int64           `json:"coordinator"`
	TimeoutMS       *int64           `json:"timeoutMs"`
	Since           *string          `json:"since"`    // null: it is not open
	HeldBack        int64            `json:"heldBack"` // offsets that read_committed consumers cannot read yet
	Partitions      []shownPartition `json:"partitions"`
}

type shownPartition struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	FirstOffset *int64 `json:"firstOffset"` // null: the transaction has no record there yet
	HeldBack    int64  `json:"heldBack"`
}

func showTransactions(list []diagnose.Transaction) []Shown {
	shown := []Shown{}
	for _, t := range list {
		s := Shown{
			ProducerID:    t.ProducerID,
			ProducerEpoch: t.Epoch,
			State:         t.State,
			Coordinator:   output.Known(int64(t.Coordinator)),
			HeldBack:      t.HeldBack(),
			Partitions:    []shownPartition{},
		}
		if t.ID != "" {
			s.TransactionalID = &t.ID
		}
		if t.Timeout > 0 {
			s.TimeoutMS = new(t.Timeout.Milliseconds())
		}
		if !t.Since.IsZero() {
			s.Since = new(t.Since.UTC().Format(recordjson.TimeLayout))
		}
		for _, p := range t.Partitions {
			s.Partitions = append(s.Partitions, shownPartition{
				Topic:       p.Topic,
				Partition:   p.Partition,
				FirstOffset: output.Known(p.FirstOffset),
				HeldBack:    p.HeldBack(),
			})
		}
		shown = append(shown, s)
	}
	return shown
}

// readTransactions returns all transactions, the hanging ones first. After an error some may be missing.
func readTransactions(ctx context.Context, cl connect.Cluster) ([]diagnose.Transaction, error) {
	deadline, _ := ctx.Deadline()
	// patience is the timeout for each of the three steps of AllTransactions. A fifth of the time leaves room for the retries and
	// for the metadata, so that there is a result even if a broker does not respond.
	patience := time.Until(deadline) / 5
	retryUntil := time.Now().Add(min(patience, 3*time.Second))
	for {
		metadata, err := admin.Metadata(ctx, cl)
		if err != nil {
			return nil, err
		}
		found := admin.AllTransactions(ctx, cl.Client.Client, metadata, patience)
		err = found.Err
		if err == nil {
			err = found.LeaderErr // the leaders of some partitions are missing or do not respond
		}
		// Try again for a while, because leaders and coordinators need a moment after a change. That does not help against missing rights.
		mayBeTemporary := err != nil && exit.CodeOf(err) != exit.Denied
		if mayBeTemporary && time.Now().Before(retryUntil) {
			if interrupted := async.Sleep(ctx, 200*time.Millisecond); interrupted == nil {
				continue
			}
		}
		slices.SortStableFunc(found.List, func(a, b diagnose.Transaction) int { return cmp.Compare(urgency(a), urgency(b)) })
		if err != nil {
			err = fmt.Errorf("some transactions may be missing: %w", err)
		}
		return found.List, err
	}
}

// urgency is the sort key of a transaction. The lowest is the most urgent.
func urgency(t diagnose.Transaction) int {
	switch {
	case t.State == diagnose.Hanging:
		return 0
	case t.Open():
		return 1
	}
	return 2
}

// ageText returns the time since the transaction began, or "" if that is unknown or it is not open. Without a coordinator, it
// returns the age of the last record instead.
func ageText(t diagnose.Transaction) string {
	if t.Since.IsZero() {
		return ""
	}
	return max(time.Since(t.Since), 0).Round(time.Second).String()
}

func listCommand(c *connect.Flags) *cobra.Command {
	var open, hanging bool
	list := cmdline.WithJSON(&cobra.Command{
		Use:   "list",
		Short: "List transactional ids, and find transactions that hang",
		Long: `Lists the transactional ids with their latest transaction, and the transactions that are
open in partitions without a coordinator. HELD BACK is the number of offsets that
consumers with read_committed cannot read yet.`,
		Example: `  gracchus txn list
  gracchus txn list --hanging --json`,
		Args: cmdline.Exactly(0, ""),
		RunE: c.Action(func(ctx context.Context, cl connect.Cluster, cmd *cobra.Command, _ []string) error {
			found, err := readTransactions(ctx, cl)
			found = slices.DeleteFunc(found, func(t diagnose.Transaction) bool {
				mayHang := t.State == diagnose.Hanging || t.State == diagnose.UnknownOwner
				return (open && !t.Open()) || (hanging && !mayHang)
			})
			warnOfDoubts(cmd, found)
			table := output.NewTable(cmd.OutOrStdout(), "TRANSACTIONAL ID", "PRODUCER", "STATE", "OPEN FOR", "PARTITIONS", "HELD BACK")
			for _, t := range found {
				table.Add(t.ID, t.ProducerID, t.State, ageText(t), len(t.Partitions), t.HeldBack())
			}
			printErr := cmdline.PrintResult(cmd, showTransactions(found), table.Print)
			return errors.Join(err, printErr)
		}),
	})
	list.Flags().BoolVar(&open, "open", false, "only transactions that are open")
	list.Flags().BoolVar(&hanging, "hanging", false, "only transactions in the states Hanging and Unknown")
	return list
}

// warnOfDoubts says why the state of a transaction is unknown. It does so only for the first such transaction.
func warnOfDoubts(cmd *cobra.Command, list []diagnose.Transaction) {
	if i := slices.IndexFunc(list, func(t diagnose.Transaction) bool { return t.Doubt != "" }); i >= 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: the state of producer %d is unknown: %s\n",
			list[i].ProducerID, output.Printable(list[i].Doubt))
	}
}

func describeCommand(c *connect.Flags) *cobra.Command {
	var selected selection
	describe := cmdline.WithJSON(&cobra.Command{
		Use:   "describe (TRANSACTIONAL-ID... | --producer-id ID)",
		Short: "Show a transaction with its partitions, and where consumers wait",
		Example: `  gracchus txn describe billing-1
  gracchus txn describe --producer-id 4017`,
		RunE: func(cmd *cobra.Command, args []string) error {
			selected.ids = args
			if selected.empty() {
				return exit.Usagef("%s needs a transactional id or --producer-id; gracchus txn list shows them", cmd.CommandPath())
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				all, readErr := readTransactions(ctx, cl)
				found, notFoundErr := selected.filter(all)
				warnOfDoubts(cmd, found)
				printErr := cmdline.PrintResult(cmd, showTransactions(found), func() error { return printTransactions(cmd, found) })
				if readErr != nil { // the list is incomplete, so a transaction that was not found may still exist
					return errors.Join(readErr, printErr)
				}
				return errors.Join(notFoundErr, printErr)
			})
		},
	})
	selected.addFlags(describe, c)
	return describe
}

func printTransactions(cmd *cobra.Command, list []diagnose.Transaction) error {
	table := output.NewTable(cmd.OutOrStdout(), "TRANSACTIONAL ID", "PRODUCER", "STATE", "TOPIC", "PARTITION", "FIRST OFFSET", "HELD BACK")
	for _, t := range list {
		if table.Width > 0 { // the output is a terminal; a script gets only the table
			fmt.Fprintln(cmd.OutOrStdout(), output.Printable(transactionSummary(t)))
		}
		if len(t.Partitions) == 0 {
			table.Add(t.ID, t.ProducerID, t.State, "", "", "", 0)
		}
		for _, p := range t.Partitions {
			table.Add(t.ID, t.ProducerID, t.State, p.Topic, p.Partition, output.Known(p.FirstOffset), p.HeldBack())
		}
	}
	return table.Print()
}

// transactionSummary is the line above the table on a terminal.
func transactionSummary(t diagnose.Transaction) string {
	text := fmt.Sprintf("%s is in the state %s, in epoch %d", admin.TransactionName(t), t.State, t.Epoch)
	if t.Coordinator < 0 { // no coordinator has described it, so all that is known comes from its partitions
		if t.Since.IsZero() {
			return text + "; the age of its last record is unknown"
		}
		return text + "; its last record is " + ageText(t) + " old"
	}
	if t.Open() {
		text += ", open for " + ageText(t)
	}
	return fmt.Sprintf("%s; timeout %v, coordinator broker %d", text, t.Timeout, t.Coordinator)
}
