package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/offsetreset"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// StartQueue prepares a queue for "consume --queue". fromBeginning and untilEmpty are that command's --from-beginning and --exit.
//
// StartQueue warns if the queue is new, or delivers nothing at present. With --exit, the second case is an error. It then chooses
// where the queue begins in the partitions that it has never read; see queueStart.choose.
func StartQueue(
	ctx context.Context, cl connect.Cluster, notes io.Writer, name string, topics []string, fromBeginning, untilEmpty bool,
) error {
	if err := checkRestoreConfirmed(ctx, cl, notes, topics, untilEmpty); err != nil {
		return err
	}
	g, exists, err := queues.Find(ctx, cl.Client.Client, name)
	switch {
	case errors.Is(err, queues.ErrNotQueue) && g.Type == admin.StreamsGroup:
		return fmt.Errorf("%w; choose another name", err)
	case errors.Is(err, queues.ErrNotQueue):
		return fmt.Errorf("%w; read it with --group, or choose another name", err)
	case err != nil:
		return err
	}
	if !exists {
		warnOfNewQueue(ctx, cl, notes, name, topics)
	}
	settings, _ := admin.GroupResource(name).Describe(ctx, cl) // nil if this worker lacks the right; they then read as not set
	if queues.IsPaused(settings) {
		if untilEmpty { // the queue would look empty
			return errors.New(queues.PauseWarning(name))
		}
		output.Warn(notes, queues.PauseWarning(name))
	}
	start := queueStart{
		name:          name,
		topics:        topics,
		settings:      settings,
		exists:        exists,
		hasWorkers:    len(g.Members) > 0,
		fromBeginning: fromBeginning,
		wantsOldest:   fromBeginning || untilEmpty,
	}
	return start.choose(ctx, cl, notes)
}

// queueStart has the facts that decide where a queue begins to read.
type queueStart struct {
	name               string
	topics             []string
	settings           admin.ConfigValues // nil if they cannot be read
	exists, hasWorkers bool
	fromBeginning      bool
	// wantsOldest is set by --from-beginning, and also by --exit: a queue that began at the end would look empty, and exit at once.
	wantsOldest bool
}

// choose decides where the queue begins in the partitions that it has never read. By default, that is at their ends. choose either
// moves the start to the oldest records, or leaves it to the queue's settings, or warns of the records that are skipped.
func (q queueStart) choose(ctx context.Context, cl connect.Cluster, notes io.Writer) error {
	// The plan has the oldest offset of each partition that the queue has never read.
	plan, err := queues.PlanStart(ctx, cl.Client.Client, q.name, q.exists, q.topics, offsetreset.Target{Earliest: true})
	if err != nil {
		if !q.exists && q.wantsOldest {
			return err // going on would create a queue that skips the old records
		}
		return nil // a partition without a leader, for example, should not keep the worker from reading the others
	}
	if len(plan) == 0 {
		return nil // the queue has a position in every partition
	}
	// The queue is about to read something new, which could bring its own dead letters back to it.
	warnOfLetterLoop(ctx, cl, notes, q.name, q.topics, q.settings)
	if q.settingDecides() {
		return nil
	}
	if q.wantsOldest && !q.hasWorkers { // the start can be set only while the queue has no workers
		err := queues.SetStart(ctx, cl.Client.Client, q.name, plan)
		if errors.Is(err, kerr.NonEmptyGroup) {
			return nil // another worker has joined meanwhile
		}
		return err
	}
	if q.settings != nil { // without the settings, it is not known where the queue begins
		warnOfSkippedRecords(notes, q.name, plan)
	}
	return nil
}

// settingDecides reports whether to leave the start to the setting share.auto.offset.reset.
func (q queueStart) settingDecides() bool {
	autoReset := q.settings[groupconfig.AutoOffsetReset]
	if autoReset.Text() == "earliest" {
		return true // the queue begins at the oldest record anyway
	}
	// --from-beginning overrides a value that somebody has set for this queue, but --exit does not.
	isSetForThisQueue := autoReset.Dynamic()
	return isSetForThisQueue && !q.fromBeginning
}

// checkRestoreConfirmed warns of the topics whose queues deliver nothing until an operator confirms a restore from a backup. With
// untilEmpty it fails instead, because the queue would look empty, and the command would exit as if all work were done.
func checkRestoreConfirmed(ctx context.Context, cl connect.Cluster, notes io.Writer, topics []string, untilEmpty bool) error {
	errs := unconfirmedRestoreErrors(ctx, cl, topics)
	if len(errs) > 0 && untilEmpty {
		return errors.Join(errs...)
	}
	for _, err := range errs {
		output.Warn(notes, err.Error())
	}
	return nil
}

// warnOfSkippedRecords warns that a queue leaves out the records that the plan's partitions have now.
func warnOfSkippedRecords(notes io.Writer, name string, plan []offsetreset.Offset) {
	var skipped int64
	var topics []string // the topics that have skipped records
	for _, p := range plan {
		skipped += p.NewLag // the lag at the oldest offset, and so all records of the partition
		if p.NewLag > 0 && !slices.Contains(topics, p.Topic) {
			topics = append(topics, p.Topic)
		}
	}
	if skipped > 0 {
		fmt.Fprintf(notes, "warning: queue %s begins with new records, and leaves out %s. To get them, stop its workers and run: "+
			"gracchus group reset-offsets %s --topic %s --to-earliest --execute\n",
			output.Printable(name), text.Count(skipped, "older record"), output.Printable(text.ShellWord(name)),
			strings.Join(topics, " --topic "))
	}
}
