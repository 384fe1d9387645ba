package records

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/group"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// consumeQueue runs "consume --queue": it prints records as a worker of a queue. It acknowledges a record only after the whole
// record is in the output. f.exit is the flag --exit, which ends it when the queue is empty.
func consumeQueue(ctx context.Context, cmd *cobra.Command, c *connect.Flags, f consumeFlags, topics []string, p *printer) error {
	if err := checkTopics(cmd, c, topics); err != nil {
		return err
	}
	// A new queue would skip the existing records. With --from-beginning or --exit, StartQueue makes it begin at the oldest one.
	start := func(ctx context.Context, cl connect.Cluster) error {
		return group.StartQueue(ctx, cl, cmd.ErrOrStderr(), f.queue, topics, f.fromBeginning, f.exit)
	}
	if err := c.Do(cmd, start); err != nil {
		return err
	}
	cl, err := c.Connect(cmd, append(records.ReaderOptions(), kgo.MetadataMinAge(100*time.Millisecond), admin.WorkerSoftware())...)
	if err != nil {
		return err
	}
	defer cl.Close()
	cmdline.SurviveLostReaders() // ignores SIGPIPE, which would end the program before it has acknowledged the printed records
	var unacknowledged int
	w := records.Worker{
		Reader: f.reader(cmd, cl), Group: f.queue, Topics: topics, Max: f.max, Timeout: c.Timeout,
		Handle: func(r *kgo.Record) error {
			if err := p.write(r); err != nil {
				return err
			}
			return p.flush()
		},
		Unacknowledged: func(records int, err error) {
			unacknowledged += records
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: the acknowledgement of %s has failed: %s\n",
				text.Count(records, "printed record"), output.Printable(err.Error()))
		},
	}
	if f.exit {
		w.IdleTimeout = Quiet // the worker ends after this time without a record
	}
	if p.isTerminal && !f.exit {
		fmt.Fprintln(cmd.ErrOrStderr(), "Waiting for records. Each one that is printed leaves the queue. Ctrl-C ends this.")
	}
	err = w.Run(ctx)
	const messageFromBroker = "" // these errors come without one
	switch {
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		err = nil // Ctrl-C is the normal way to end
	case errors.Is(err, syscall.EPIPE):
		err = errors.New("the output was closed; the records that were not printed stay in the queue")
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		err = explain.For(err, messageFromBroker, "topic %s", strings.Join(topics, ", "))
	case err != nil:
		err = explain.For(cl.Explain(err), messageFromBroker, "group %s", f.queue)
	}
	if unacknowledged > 0 {
		err = errors.Join(err, fmt.Errorf("queue %s may deliver %s again", f.queue, text.Count(unacknowledged, "printed record")))
	}
	return err
}
