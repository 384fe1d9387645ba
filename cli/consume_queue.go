package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/offsetreset"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// consumeQueue reads as a worker of a share group. It accepts a record when all of it is in the output.
func consumeQueue(ctx context.Context, cmd *cobra.Command, c *connection, f consumeFlags, topics []string, p *recordPrinter) error {
	if err := checkTopics(cmd, c, topics); err != nil {
		return err
	}
	if err := c.do(cmd, func(ctx context.Context, cl cluster) error {
		return startQueue(ctx, cl, cmd.ErrOrStderr(), f.queue, topics, f.fromBeginning, f.exit)
	}); err != nil {
		return err
	}
	cl, err := c.connect(cmd, append(client.ReaderOptions(), kgo.MetadataMinAge(100*time.Millisecond))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	surviveLostReaders() // else a closed pipe would end the program before it has acknowledged
	var unacknowledged int
	w := client.Worker{
		Reader: f.reader(cl), Group: f.queue, Topics: topics, Max: f.max, Timeout: c.timeout,
		Handle: func(r *kgo.Record) error {
			if err := p.write(r); err != nil {
				return err
			}
			return p.flush()
		},
		Unacknowledged: func(records int, err error) {
			unacknowledged += records
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: the acknowledgement of %s has failed: %s\n", text.Count(records, "printed record"), printable(err.Error()))
		},
	}
	if f.exit {
		w.Quiet = quiet
	}
	if p.isTerminal && !f.exit {
		fmt.Fprintln(cmd.ErrOrStderr(), "Waiting for records. Each one that is printed leaves the queue. Ctrl-C ends this.")
	}
	switch err = w.Run(ctx); {
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		err = nil
	case errors.Is(err, syscall.EPIPE):
		err = errors.New("the output was closed; the records that were not printed stay in the queue")
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		err = explained(err, "", "topic %s", strings.Join(topics, ", "))
	case err != nil:
		err = explained(cl.Explain(err), "", "group %s", f.queue)
	}
	if unacknowledged > 0 {
		err = errors.Join(err, fmt.Errorf("queue %s may deliver %s again", f.queue, text.Count(unacknowledged, "printed record")))
	}
	return err
}

// startQueue says where a queue begins in partitions that it has never read. By default, brokers begin at the
// end. So without --from-beginning and --exit it warns about the records that the queue leaves out.
// The last two arguments are these flags of "consume".
func startQueue(ctx context.Context, cl cluster, notes io.Writer, name string, topics []string, fromBeginning, untilEmpty bool) error {
	waiting := waitingQueues(ctx, cl, topics)
	if len(waiting) > 0 && untilEmpty { // the queue would look empty
		return errors.Join(waiting...)
	}
	for _, err := range waiting {
		warn(notes, err.Error())
	}
	g, exists, err := checkQueues(ctx, cl, name)
	if errors.Is(err, errNotQueue) {
		return fmt.Errorf("%w; read it with --group, or choose another name", err)
	} else if err != nil {
		return err
	}
	if !exists {
		warnOfNewQueue(ctx, cl, notes, name, topics)
	}
	plan, err := planStart(ctx, cl, name, exists, topics, offsetreset.Target{Earliest: true})
	wantsOldest := fromBeginning || untilEmpty
	if err != nil && !exists && wantsOldest {
		return err
	} else if err != nil || len(plan) == 0 { // a partition without a leader should not stop the workers of the others
		return nil
	}
	warnOfLetterLoop(ctx, cl, notes, name, topics)
	settings, _ := groupResource(name).describe(ctx, cl) // a worker need not have that right
	if reset := settings[groupconfig.AutoOffsetReset]; reset.text() == "earliest" || reset.dynamic() && !fromBeginning {
		return nil
	}
	if wantsOldest && len(g.Members) == 0 {
		if err := setStartOffsets(ctx, cl, name, plan); !errors.Is(err, kerr.NonEmptyGroup) {
			return err
		}
		return nil // another worker was faster
	}
	var older int64
	for _, p := range plan {
		older += p.NewLag
	}
	if older > 0 && settings != nil {
		fmt.Fprintf(notes, "warning: queue %s begins with new records, and leaves out %s. To get them, stop its workers and run: gracchus group reset-offsets %s --topic %s --to-earliest --execute\n",
			printable(name), text.Count(older, "older record"), printable(text.ShellWord(name)), plan[0].Topic)
	}
	return nil
}
