package group

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// warnOfNewQueue warns that a worker is about to create its queue, because the name may be misspelt. The warning names other
// queues that read the same topics, whose records would then be processed twice.
func warnOfNewQueue(ctx context.Context, cl connect.Cluster, notes io.Writer, name string, topics []string) {
	var others []string
	for _, q := range admin.VisibleQueues(ctx, cl.Client.Client, admin.WarningPatience) {
		if q.Name != name && slices.ContainsFunc(q.Topics(), func(topic string) bool { return slices.Contains(topics, topic) }) {
			others = append(others, q.Name)
		}
	}
	line := fmt.Sprintf("there is no queue %s, so this creates it.", name)
	if len(others) > 0 {
		const maxNamed = 5
		named := others[:min(len(others), maxNamed)]
		line += fmt.Sprintf(" It gets the same records as %s, so they are worked on again.", strings.Join(named, ", "))
	}
	fmt.Fprintf(notes, "warning: %s If the name is a mistake, stop this and run: gracchus group delete %s\n",
		output.Printable(line), output.Printable(text.ShellWord(name)))
}

// warnOfLetterLoop warns if a queue would read its own dead letters again. topics are those that the queue is about to read.
func warnOfLetterLoop(ctx context.Context, cl connect.Cluster, notes io.Writer, name string, topics []string, settings admin.ConfigValues) {
	q := queues.Queue{Name: name, Topics: topics, LetterTopic: strings.TrimSpace(settings.Text(groupconfig.DeadLetterTopic))}
	if q.LetterTopic != "" {
		output.WarnAll(notes, queues.LoopWarnings([]queues.Queue{q}, queues.Visible(ctx, cl.Client.Client)))
	}
}

// unconfirmedRestoreErrors returns an error for each topic whose queues deliver nothing until an operator confirms a restore.
func unconfirmedRestoreErrors(ctx context.Context, cl connect.Cluster, topics []string) (errs []error) {
	restored := admin.RestoredTopics(ctx, cl, topics...)
	for _, name := range topics {
		// The restore has either lost the settings of the topic's queues, or brought back settings that may be outdated.
		if restored[name].Waits(diagnose.LostQueue, diagnose.OldQueues) {
			errs = append(errs, fmt.Errorf("after a restore, the queues of topic %s deliver nothing until you run gracchus restore --confirm "+
				"%[1]s; first see gracchus restore --pending", name))
		}
	}
	return errs
}
