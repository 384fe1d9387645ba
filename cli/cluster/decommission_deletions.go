package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/moves"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// leavingDeletions handles the topics that are being deleted, and have replicas on brokers that are decommissioned. Without these
// brokers, the deletions would never end. So the controller "releases" the brokers: it goes on without them.
type leavingDeletions struct {
	brokers []int32
	notes   io.Writer
	atStart []replicastatus.Deletion // all deletions of the cluster when the plan was made
	running []int32                  // the brokers that ran then
}

func (l *leavingDeletions) read(ctx context.Context, cl moves.Cluster, s *moves.State) (err error) {
	for _, b := range s.Brokers {
		l.running = append(l.running, b.ID)
	}
	l.atStart, err = cl.Deletions(ctx)
	if errors.Is(err, admin.ErrNoReports) {
		output.Warn(l.notes, "the controller does not report the topics that are being deleted, because it runs Kafka. "+
			"If the name of a deleted topic stays taken, start a broker with the removed id; its disks may be empty.")
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot tell whether deletions of topics wait for brokers: %w", err)
	}
	return nil
}

// plan plans the decommission. Without a plan, no broker is released, so the error names another way to end the deletions.
func (l *leavingDeletions) plan(c plan.Cluster) (plan.Plan, error) {
	p, err := plan.Decommission(c, l.brokersToPlan(c))
	if err == nil {
		return p, nil
	}
	for _, id := range lists.Without(l.brokers, l.running) {
		if topics := l.topicsOn(id); len(topics) > 0 {
			err = fmt.Errorf("%w; the deletion of %s still waits for broker %d: it also ends when that broker runs again, "+
				"so if it is lost, start a broker with its id and empty log directories", err, text.Count(len(topics), "topic"), id)
		}
	}
	return p, err
}

// announce says what the decommission means for the deletions.
func (l *leavingDeletions) announce() {
	for _, id := range l.brokers {
		topics := l.topicsOn(id)
		if len(topics) == 0 {
			continue
		}
		const most = 5
		fmt.Fprintf(l.notes, "The deletion of %s needs broker %d: %s. With --execute, it goes on without this broker.\n",
			text.Count(len(topics), "topic"), id, text.List(topics, most))
		if !slices.Contains(l.running, id) {
			fmt.Fprintf(l.notes, "Empty the log directories of broker %d before you start it again.\n", id)
		}
	}
}

func (l *leavingDeletions) topicsOn(broker int32) (topics []string) {
	for _, d := range l.atStart {
		if d.Needs(broker) {
			topics = append(topics, d.Topic)
		}
	}
	return topics
}

// brokersToPlan leaves out the brokers that do not run, and have replicas only of topics that are being deleted. The plan would refuse
// them as unknown.
func (l *leavingDeletions) brokersToPlan(c plan.Cluster) (ids []int32) {
	for _, id := range l.brokers {
		runs := slices.ContainsFunc(c.Brokers, func(b plan.Broker) bool { return b.ID == id })
		hasReplicas := slices.ContainsFunc(c.Partitions, func(p plan.Partition) bool { return slices.Contains(p.Replicas, id) })
		if runs || hasReplicas || len(l.topicsOn(id)) == 0 {
			ids = append(ids, id)
		}
	}
	return ids
}

// release returns an error unless no deletion needs the brokers afterwards. That includes topics that were deleted during the moves.
func (l *leavingDeletions) release(ctx context.Context, cl moves.Cluster) error {
	for _, id := range l.brokers {
		err := cl.ReleaseFromDeletions(ctx, id)
		// A controller that does not report deletions, such as Kafka's, cannot release a broker. That is a failure only if an earlier
		// controller has reported deletions that need this broker.
		if errors.Is(err, admin.ErrNoReports) && len(l.topicsOn(id)) == 0 {
			continue
		}
		if err != nil {
			return err
		}
	}
	return nil
}
