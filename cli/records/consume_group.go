package records

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/group"
	"github.com/gracchus-mq/gracchus/cli/output"
)

// consumeGroup runs "gracchus consume --group". It commits only what was printed. The client library kgo only keeps the membership.
// Its callbacks tell the type member, which fetches and prints, which partitions to read.
func consumeGroup(ctx context.Context, cmd *cobra.Command, c *connect.Flags, f consumeFlags, topics []string, p *printer) error {
	if err := checkTopics(cmd, c, topics); err != nil {
		return err
	}
	if err := awaitCoordinator(cmd, c, f.group); err != nil {
		return err
	}
	opts := records.ReaderOptions()
	if f.brokerAssigns() {
		check := func(ctx context.Context, cl connect.Cluster) error {
			return group.CheckConsumerProtocol(ctx, cl, f.group)
		}
		if err := c.Do(cmd, check); err != nil {
			return err
		}
		opts = append(opts, kgo.ServerSideBalancer())
	}
	m := &member{
		flags:      f,
		timeout:    c.Timeout,
		printer:    p,
		printed:    newPrintedOffsets(),
		next:       map[topicPartition]int64{},
		cancelRead: func() {},
	}
	clientCtx, cancelClient := admin.Linger(ctx) // outlives ctx for a moment, so that the member can commit and leave
	defer cancelClient()
	opts = append(opts,
		kgo.WithContext(clientCtx),
		kgo.ConsumerGroup(f.group),
		kgo.ConsumeTopics(topics...),
		kgo.DisableAutoCommit(),
		kgo.MetadataMinAge(time.Second), // by default, kgo waits longer before it refreshes metadata
		kgo.OnPartitionsAssigned(m.assigned),
		kgo.AdjustFetchOffsetsFn(m.offsetsFetched),
		kgo.OnPartitionsRevoked(m.revoked),
		kgo.OnPartitionsLost(m.lost),
	)
	cl, err := c.Connect(cmd, opts...)
	if err != nil {
		return err
	}
	defer func() {
		leaveCtx, cancel := context.WithTimeout(clientCtx, c.Timeout)
		defer cancel()
		context.AfterFunc(leaveCtx, cancelClient) // stop kgo after the timeout, or it would try for minutes to commit and to leave
		if err := m.printed.commit(leaveCtx, cl.Client); err != nil {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning: the offsets of the last records are not committed:", output.Printable(err.Error()))
		}
		cl.Close()
	}()
	m.reader = f.reader(cmd, cl)
	m.reader.Persistent = !f.exit // retry temporary errors for ever
	f.printWaitHint(cmd, p, "The group continues at its offsets. A new group begins at the end, unless you add --from-beginning. "+
		"Ctrl-C ends this.")

	runCtx, cancelRun := context.WithCancelCause(ctx)
	var background sync.WaitGroup
	defer background.Wait()
	defer cancelRun(nil)
	background.Go(func() { pollErrors(runCtx, cl, f.group, cancelRun) })
	background.Go(func() { m.printed.commitRegularly(runCtx, cl.Client) })
	err = m.run(runCtx)
	if runCtx.Err() != nil {
		if err := ctx.Err(); err != nil { // the command was interrupted
			return err
		}
		return context.Cause(runCtx) // a poll has reported an error
	}
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return explain.For(err, "", "topic %s", strings.Join(topics, ", "))
	}
	return cl.Explain(err)
}

// awaitCoordinator fails if a group has no working coordinator within --timeout. kgo would repeat the join for a whole session timeout.
func awaitCoordinator(cmd *cobra.Command, c *connect.Flags, name string) error {
	return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
		_, err := admin.GroupState(ctx, cl.Client.Client, name)
		if errors.Is(err, kerr.CoordinatorLoadInProgress) || errors.Is(err, kerr.CoordinatorNotAvailable) {
			return err
		}
		return nil // the group may be new, and the join reports all other errors
	})
}

// pollErrors passes kgo's errors to fail, until ctx ends. A poll returns no records here, because kgo fetches nothing itself.
func pollErrors(ctx context.Context, cl *client.Client, groupName string, fail func(error)) {
	for ctx.Err() == nil {
		for _, e := range cl.PollFetches(ctx).Errors() {
			if e.Topic == "" { // the error is about the group
				fail(explainJoin(ctx, cl, groupName, e.Err))
			} else {
				fail(explain.For(cl.Explain(e.Err), "", "topic %s", e.Topic))
			}
		}
	}
}

// explainJoin explains why a member cannot join. If the group has another type, the broker's error does not say so.
func explainJoin(ctx context.Context, cl *client.Client, name string, err error) error {
	if errors.Is(err, kerr.InconsistentGroupProtocol) || errors.Is(err, kerr.GroupIDNotFound) {
		g := admin.DescribeGroup(ctx, cl.Client, name)
		switch {
		case g.IsQueue():
			return fmt.Errorf("group %s is a queue; read it with --queue", name)
		case g.Type == admin.StreamsGroup:
			return fmt.Errorf("group %s is a streams group, which only its application can join; choose another name", name)
		case g.Err == nil && errors.Is(err, kerr.GroupIDNotFound):
			return fmt.Errorf("group %s has classic members, and the broker does not convert it; leave out --group-protocol", name)
		}
	}
	return explain.For(cl.Explain(err), "", "group %s", name)
}
