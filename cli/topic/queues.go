package topic

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/group"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// warnOfQueues says what the deletion of topics means for the queues that the user may see.
func warnOfQueues(ctx context.Context, cl connect.Cluster, notes io.Writer, deleted []string) {
	ctx, cancel := group.WarningContext(ctx)
	defer cancel()
	for _, q := range group.VisibleQueues(ctx, cl) {
		unfinished := map[string]int64{}
		for _, p := range q.Partitions {
			unfinished[p.Topic] += p.Remaining()
		}
		for _, topic := range q.Topics() {
			if n := unfinished[topic]; n > 0 && slices.Contains(deleted, topic) {
				fmt.Fprintf(notes, "warning: queue %s has up to %s in topic %s, which no worker will get.\n", output.Printable(q.Name), text.Count(n, "unfinished record"), topic)
			}
		}
		if q.DeadLetterTopic == "" || q.DeadLetterTopicMissing || !slices.Contains(deleted, q.DeadLetterTopic) {
			continue
		}
		letters := ""
		if q.Dead > 0 {
			letters = ", and has " + text.Count(q.Dead, "letter") + " that nobody has sent back"
		}
		fmt.Fprintln(notes, output.Printable(fmt.Sprintf("warning: %s is the dead letter topic of queue %s%s. Without it, records that fail wait, and can hold up the queue. To drop them instead, run: gracchus group config %s --dead-letters=false",
			q.DeadLetterTopic, q.Name, letters, text.ShellWord(q.Name))))
	}
}

// warnOfTrimmedJobs says which queues still need the records that a plan deletes from a topic.
func warnOfTrimmedJobs(ctx context.Context, cl connect.Cluster, notes io.Writer, topic string, plan []admin.TrimmedPartition) {
	trimmed := map[int32]admin.TrimmedPartition{}
	for _, p := range plan {
		if p.Records > 0 {
			trimmed[p.Partition] = p
		}
	}
	if len(trimmed) == 0 {
		return
	}
	ctx, cancel := group.WarningContext(ctx)
	defer cancel()
	for _, q := range group.VisibleQueues(ctx, cl) {
		var unfinished int64
		for _, p := range q.Partitions {
			if t, found := trimmed[p.Partition]; found && p.Topic == topic {
				unfinished += max(min(p.Lag, t.NewStartOffset-max(p.StartOffset, t.StartOffset)), 0)
			}
		}
		if unfinished > 0 {
			fmt.Fprintf(notes, "warning: queue %s has not finished up to %d of these records. It loses them without dead letters.\n", output.Printable(q.Name), unfinished)
		}
		if q.DeadLetterTopic == topic && q.Dead > 0 {
			fmt.Fprintf(notes, "warning: %s has %s of queue %s that nobody has sent back. A deleted letter cannot be sent back.\n", topic, text.Count(q.Dead, "dead letter"), output.Printable(q.Name))
		}
	}
}
