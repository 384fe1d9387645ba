package backup

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// pendingActions has the advice for each kind of topic that waits for a decision after a restore.
var pendingActions = map[diagnose.PendingKind]string{
	diagnose.StrayLogs:      "--from-logs or --discard",
	diagnose.MissingLogs:    "start all brokers, or --confirm",
	diagnose.LostRelay:      "relay create, then --confirm",
	diagnose.OldRelay:       "check the routes, then --confirm",
	diagnose.RecreatedRelay: "--confirm",
	diagnose.LostQueue:      "group create-queue, then --confirm",
	diagnose.OldQueues:      "check group config, then --confirm",
	diagnose.OldSettings:    "--confirm",
}

// reviewRestore records the decisions of --confirm and --discard. Without these flags, it lists the topics that wait for a decision.
func reviewRestore(ctx context.Context, cmd *cobra.Command, settings *config.Settings, o restoreOptions) error {
	if len(o.discard) > 0 {
		resume := progress.Pause(ctx) // the user can take any time
		err := cmdline.Agree(cmd, "Delete the stray logs of %s for ever?", text.Count(len(o.discard), "topic"))
		resume()
		if err != nil {
			return err
		}
	}
	// A confirmed topic no longer waits, so read the list before the confirmation. The warning below needs it.
	var before []diagnose.PendingTopic
	if len(o.confirm) > 0 {
		var err error
		if before, err = offline.ReviewRestore(ctx, settings, nil, nil, cmdline.ErrorLog()); err != nil {
			return err
		}
	}
	pending, err := offline.ReviewRestore(ctx, settings, o.confirm, o.discard, cmdline.ErrorLog())
	if err != nil {
		return err
	}
	// LostQueue means that a topic's queues have no settings, perhaps only because the backup lacks them. Warn if the operator
	// has confirmed such a topic.
	for _, p := range before {
		if p.Kind == diagnose.LostQueue && slices.Contains(o.confirm, p.Topic) {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: topic %s has %s. They now work with the brokers' defaults: rejected records are dropped, "+
				"and those of aborted transactions are delivered. If they had settings, repeat gracchus group create-queue at once.\n",
				p.Topic, output.Printable(p.Detail))
		}
	}
	switch {
	case len(o.confirm) > 0:
		fmt.Fprintf(cmd.OutOrStdout(), "confirmed %s\n", text.Count(len(o.confirm), "topic"))
	case len(o.discard) > 0:
		fmt.Fprintf(cmd.OutOrStdout(), "gave up the stray logs of %s\n", text.Count(len(o.discard), "topic"))
	default:
		t := output.NewTable(cmd.OutOrStdout(), "TOPIC", "CHECK", "FOUND", "ACTION")
		for _, p := range pending {
			t.Add(p.Topic, string(p.Kind), p.Detail, pendingActions[p.Kind])
		}
		if err := t.Print(); err != nil {
			return err
		}
	}
	if len(pending) == 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "No topic waits for a decision. A broker that has not started since the restore may still find some.")
	} else if !o.pending {
		fmt.Fprintln(cmd.ErrOrStderr(), "Topics still wait for a decision: gracchus restore --pending lists them.")
	}
	return nil
}
