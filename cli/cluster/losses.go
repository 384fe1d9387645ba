package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

func lossesCommand(c *connect.Flags) *cobra.Command {
	var partition int32
	var id string
	cmd := cmdline.WithJSON(&cobra.Command{
		Use:   "losses [TOPIC]",
		Short: "List the reports of lost records, or acknowledge them",
		Long: `Lists the partitions that have lost committed records or may have, for example in a
power failure, and the transactions that have lost a part. A report stays until you
acknowledge it.

Each list has an id. The same command with --acknowledge ID removes exactly the reports
of that list. If another one has arrived since, it removes nothing, and fails.`,
		Example: `  gracchus cluster losses
  gracchus cluster losses orders --partition 3 --json
  gracchus cluster losses --acknowledge 3f9a1c22b7e0`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: c.CompleteTopics(1),
	})
	cmd.Flags().Int32Var(&partition, "partition", 0, "only this partition `NUMBER` of the topic")
	cmd.Flags().StringVar(&id, "acknowledge", "", "remove the reports of the list with this `ID`")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		q := replicastatus.LossQuery{Acknowledge: id}
		if len(args) == 1 {
			q.Topic = args[0]
			if err := protocol.ValidateTopicName(q.Topic); err != nil {
				return exit.With(exit.Usage, err)
			}
		}
		if cmd.Flags().Changed("partition") {
			q.Partition = &partition
		}
		switch {
		case q.Partition != nil && q.Topic == "":
			return exit.Usagef("--partition needs a topic")
		case partition < 0:
			return exit.Usagef("--partition cannot be negative")
		case cmd.Flags().Changed("acknowledge") && !replicastatus.IsLossesID(id):
			return exit.Usagef("%q is no id of a list of reports: %s shows the id", id, lossesCommandLine(q))
		}
		return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error { return runLosses(ctx, cmd, c, cl, q) })
	}
	return cmd
}

func runLosses(ctx context.Context, cmd *cobra.Command, c *connect.Flags, cl connect.Cluster, q replicastatus.LossQuery) error {
	brokers, err := cl.Admin.BrokerMetadata(ctx)
	if err != nil {
		return err
	}
	const brokersPerTimeout = 2 // leaves time for another broker if one is silent
	reports := admin.LossReports{Client: cl.Client.Client, Brokers: brokers.Brokers.NodeIDs(), Patience: c.Timeout / brokersPerTimeout}
	var list diagnose.LossList
	if q.Acknowledge == "" {
		list, err = reports.List(ctx, q)
	} else {
		list, err = reports.Ask(ctx, q) // removes the reports
	}
	switch {
	case errors.Is(err, admin.ErrNoReports):
		return errors.New("no running broker keeps reports of losses: brokers of Kafka do not")
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		return exit.Errorf(exit.Denied, "nothing was acknowledged: that needs the right Alter on the cluster")
	case errors.Is(err, admin.ErrLossesChanged) && list.Total == 0:
		return exit.Errorf(exit.NotFound, "there is no report to acknowledge%s", selectionText(q))
	case errors.Is(err, admin.ErrLossesChanged):
		return fmt.Errorf("%w: look at them again with %s", err, lossesCommandLine(q))
	case err != nil:
		return err
	}
	if q.Acknowledge != "" {
		return cmdline.PrintResult(cmd, AcknowledgedLosses{Acknowledged: list.Total}, func() error {
			return output.Write(cmd.OutOrStdout(), fmt.Sprintf("acknowledged %s%s\n", text.Count(list.Total, "report"), selectionText(q)))
		})
	}
	if list.Total == 0 && q.Topic != "" { // a deleted topic can have reports, but a misspelt one must not seem to be fine
		if err := checkSelectionExists(ctx, cl, q); err != nil {
			return err
		}
	}
	return cmdline.PrintResult(cmd, newListedLosses(list), func() error { return printLosses(cmd, c, q, list) })
}

func checkSelectionExists(ctx context.Context, cl connect.Cluster, q replicastatus.LossQuery) error {
	topics, err := cl.Admin.ListTopicsWithInternal(ctx, q.Topic)
	if err != nil {
		return err
	}
	topic := topics[q.Topic]
	if errors.Is(topic.Err, kerr.UnknownTopicOrPartition) {
		return exit.Errorf(exit.NotFound, "topic %s does not exist, and has no reports", q.Topic)
	}
	if topic.Err == nil && q.Partition != nil && int(*q.Partition) >= len(topic.Partitions) {
		return exit.Errorf(exit.NotFound, "topic %s has no partition %d", q.Topic, *q.Partition)
	}
	return topic.Err
}

func printLosses(cmd *cobra.Command, c *connect.Flags, q replicastatus.LossQuery, list diagnose.LossList) error {
	if list.Total == 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "No loss is reported%s.\n", selectionText(q))
		return nil
	}
	table := output.NewTable(cmd.OutOrStdout(), "TOPIC", "PARTITION", "OFFSETS", "LOSS", "CAUSE", "FOUND", "REMARKS")
	for _, l := range list.Losses {
		partition, found := "-", "-"
		if l.Topic != "" {
			partition = strconv.Itoa(int(l.Partition))
		}
		if !l.Time.IsZero() {
			found = l.Time.UTC().Format(time.RFC3339)
		}
		table.Add(cmp.Or(l.Topic, "-"), partition, cmp.Or(l.Offsets(), "-"), l.Certainty(), cmp.Or(string(l.Cause), "-"), found,
			cmp.Or(l.Remarks(), "-"))
	}
	if err := table.Print(); err != nil {
		return err
	}
	c.PrintNext(cmd.ErrOrStderr(), lossesCommandLine(q)+" --acknowledge "+list.ID)
	return nil
}

// lossesCommandLine returns the command that lists what q selects.
func lossesCommandLine(q replicastatus.LossQuery) string {
	line := "gracchus cluster losses"
	if q.Topic != "" {
		line += " " + q.Topic
	}
	if q.Partition != nil {
		line += fmt.Sprintf(" --partition %d", *q.Partition)
	}
	return line
}

func selectionText(q replicastatus.LossQuery) string {
	switch {
	case q.Partition != nil:
		return fmt.Sprintf(" for partition %d of %s", *q.Partition, q.Topic)
	case q.Topic != "":
		return " for topic " + q.Topic
	}
	return ""
}

// AcknowledgedLosses is the result of "cluster losses --acknowledge ID --json".
type AcknowledgedLosses struct {
	Acknowledged int `json:"acknowledged"`
}

// ListedLosses is the result of "cluster losses --json".
type ListedLosses struct {
	ID     string       `json:"id"` // "" if there are no losses
	Losses []listedLoss `json:"losses"`
}

// listedLoss is a type of its own, because this JSON must stay the same when the brokers' format changes.
type listedLoss struct {
	Kind            string    `json:"kind"`
	Topic           string    `json:"topic"`
	Partition       int32     `json:"partition"`
	From            int64     `json:"from"`
	To              int64     `json:"to"`
	CertainTo       int64     `json:"certainTo"`
	Certain         bool      `json:"certain"`
	Cause           string    `json:"cause"`
	Time            time.Time `json:"time"`
	Count           int       `json:"count"`
	TransactionalID string    `json:"transactionalId,omitempty"`
	ProducerID      *int64    `json:"producerId,omitempty"`
	Detail          string    `json:"detail,omitempty"`
}

func newListedLosses(list diagnose.LossList) ListedLosses {
	listed := ListedLosses{ID: list.ID, Losses: []listedLoss{}} // no null in JSON
	for _, l := range list.Losses {
		count, _ := l.Count()
		one := listedLoss{
			Kind: cmp.Or(string(l.Kind), "records"), Topic: l.Topic, Partition: l.Partition,
			From: l.From, To: l.To, CertainTo: max(l.Committed, l.From), Certain: l.Certain(),
			Cause: string(l.Cause), Time: l.Time, Count: count,
			TransactionalID: l.TransactionalID, Detail: l.Detail,
		}
		if l.Kind == replicastatus.LostTransactionPart {
			one.ProducerID = &l.ProducerID
		}
		listed.Losses = append(listed.Losses, one)
	}
	return listed
}
