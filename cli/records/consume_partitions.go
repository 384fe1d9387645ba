package records

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/cli/connect"
)

// checkTopics returns an error if one of the topics does not exist.
func checkTopics(cmd *cobra.Command, c *connect.Flags, topics []string) error {
	return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
		_, err := admin.ExistingTopics(ctx, cl.Admin, topics)
		return err
	})
}

// consumePartitions prints the records of topics without a consumer group. It turns the flags into one span for each partition.
// Normally its End is records.Follow. With f.exit or f.last, End is the partition's present end. With f.until, it is the offset of that
// time.
func consumePartitions(ctx context.Context, cmd *cobra.Command, c *connect.Flags, f consumeFlags, topics []string, p *printer) error {
	cl, err := c.Connect(cmd, records.ReaderOptions()...)
	if err != nil {
		return err
	}
	defer cl.Close()
	finder := spanFinder{Cluster: connect.NewCluster(cl), flags: f, topics: topics}
	listCtx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	spans, err := finder.find(listCtx, cmd.ErrOrStderr())
	if err != nil {
		return cl.Explain(err)
	}
	if f.until != "" && f.readsCommitted() {
		if err := finder.endAtOpenTransactions(listCtx, spans, cmd.ErrOrStderr()); err != nil {
			return cl.Explain(err)
		}
	}
	reader := f.reader(cmd, cl)
	if f.last > 0 {
		if err := printLast(ctx, reader, spans, int(f.last), p); err != nil {
			return cl.Explain(err)
		}
		if f.exit || f.until != "" {
			return nil
		}
		// After the last records, go on with the new ones.
		for i := range spans {
			spans[i].Next = spans[i].End
			spans[i].End = records.Follow
		}
	}
	f.printWaitHint(cmd, p, "Waiting for new records. Ctrl-C ends this; --from-beginning shows the older ones too.")
	// Grow also reads the partitions that are added later. That suits only an endless reading without a choice of partitions.
	reader.Grow = len(f.partitions) == 0 && !f.exit && f.until == ""
	err = reader.Read(ctx, spans, func(fetched []*kgo.Record) error {
		for _, r := range fetched {
			if err := p.print(r); err != nil {
				return err
			}
		}
		return p.flush()
	})
	return cl.Explain(err)
}
