package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// warnOfQueues says what the deletion of topics means for the queues that the user may see.
func warnOfQueues(ctx context.Context, cl cluster, notes io.Writer, deleted []string) {
	ctx, cancel := warningContext(ctx)
	defer cancel()
	for _, q := range visibleQueues(ctx, cl) {
		unfinished := map[string]int64{}
		for _, p := range q.Partitions {
			unfinished[p.Topic] += p.Remaining()
		}
		for _, topic := range q.Topics() {
			if n := unfinished[topic]; n > 0 && slices.Contains(deleted, topic) {
				fmt.Fprintf(notes, "warning: queue %s has up to %s in topic %s, which no worker will get.\n", printable(q.Name), text.Count(n, "unfinished record"), topic)
			}
		}
		if q.DeadLetterTopic == "" || q.DeadLetterTopicMissing || !slices.Contains(deleted, q.DeadLetterTopic) {
			continue
		}
		letters := ""
		if q.Dead > 0 {
			letters = ", and has " + text.Count(q.Dead, "letter") + " that nobody has sent back"
		}
		fmt.Fprintln(notes, printable(fmt.Sprintf("warning: %s is the dead letter topic of queue %s%s. Without it, records that fail wait, and can hold up the queue. To drop them instead, run: gracchus group config %s --dead-letters=false",
			q.DeadLetterTopic, q.Name, letters, text.ShellWord(q.Name))))
	}
}

// warnOfTrimmedJobs says which queues still need the records that a plan deletes from a topic.
func warnOfTrimmedJobs(ctx context.Context, cl cluster, notes io.Writer, topic string, plan []trimmedPartition) {
	trimmed := map[int32]trimmedPartition{}
	for _, p := range plan {
		if p.Records > 0 {
			trimmed[p.Partition] = p
		}
	}
	if len(trimmed) == 0 {
		return
	}
	ctx, cancel := warningContext(ctx)
	defer cancel()
	for _, q := range visibleQueues(ctx, cl) {
		var unfinished int64
		for _, p := range q.Partitions {
			if t, found := trimmed[p.Partition]; found && p.Topic == topic {
				unfinished += max(min(p.Lag, t.NewStartOffset-max(p.StartOffset, t.StartOffset)), 0)
			}
		}
		if unfinished > 0 {
			fmt.Fprintf(notes, "warning: queue %s has not finished up to %d of these records. It loses them without dead letters.\n", printable(q.Name), unfinished)
		}
		if q.DeadLetterTopic == topic && q.Dead > 0 {
			fmt.Fprintf(notes, "warning: %s has %s of queue %s that nobody has sent back. A deleted letter cannot be sent back.\n", topic, text.Count(q.Dead, "dead letter"), printable(q.Name))
		}
	}
}

// explainQueueTopic says why a queue does not read a topic that is not an ordinary one.
func explainQueueTopic(err error) error {
	special, ok := errors.AsType[*specialTopicError](err)
	switch {
	case !ok:
		return err
	case special.internal:
		return fmt.Errorf("topic %s belongs to the brokers, and has no jobs; name another with --topic", special.name)
	}
	return fmt.Errorf("topic %s is a relay topic, where records only wait until the brokers copy them to its targets. Let the queue read a target; gracchus relay describe %[1]s lists them", special.name)
}
