package moves

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// The replicas of a topic that is being deleted cannot move, and the metadata does not show them. Their deletion still needs their
// brokers. The errors of this file wrap admin.ErrNoReports if the controller does not tell which deletions there are.

// Deletions returns the topics that are being deleted.
func (c Cluster) Deletions(ctx context.Context) ([]replicastatus.Deletion, error) {
	return c.askController(ctx, func(ctx context.Context, controller int32) ([]replicastatus.Deletion, error) {
		return admin.Deletions(ctx, c.Client, controller)
	})
}

// releaseOnce lets the deletions go on without a broker, if that broker is down or has deleted its replicas. It returns the deletions
// that still need the broker.
func (c Cluster) releaseOnce(ctx context.Context, broker int32) ([]replicastatus.Deletion, error) {
	all, err := c.askController(ctx, func(ctx context.Context, controller int32) ([]replicastatus.Deletion, error) {
		return admin.ReleaseFromDeletions(ctx, c.Client, controller, broker)
	})
	if err != nil {
		return nil, fmt.Errorf("deletions of topics may still wait for broker %d: %w", broker, err)
	}
	return lists.Filter(all, func(d replicastatus.Deletion) bool { return d.Needs(broker) }), nil
}

// ReleaseFromDeletions returns when no deletion needs a broker any more. A broker that runs must first delete its replicas.
func (c Cluster) ReleaseFromDeletions(ctx context.Context, broker int32) error {
	return c.retry(ctx, func() error {
		left, err := c.releaseOnce(ctx, broker)
		if err != nil {
			return permanentError{err} // releaseOnce has retried already
		}
		if len(left) == 0 {
			return nil
		}
		var stuck []replicastatus.Deletion // the deletions that are stuck at this broker; each names only this broker
		for _, d := range left {
			if slices.Contains(d.Stuck, broker) {
				stuck = append(stuck, replicastatus.Deletion{Topic: d.Topic, Stuck: []int32{broker}})
			}
		}
		if len(stuck) > 0 {
			return permanentError{errors.New(diagnose.Deletions(stuck)[0].Line())}
		}
		return fmt.Errorf("broker %d is still deleting the replicas of %s, such as %s: run the command again",
			broker, text.Count(len(left), "topic"), left[0].Topic)
	})
}

// askController calls ask with the current controller, until that responds or the timeout has passed.
func (c Cluster) askController(
	ctx context.Context, ask func(ctx context.Context, controller int32) ([]replicastatus.Deletion, error),
) (deletions []replicastatus.Deletion, err error) {
	err = c.retry(ctx, func() error {
		ctx, cancel := context.WithTimeout(ctx, c.Timeout)
		defer cancel()
		resp, err := admin.Brokers(ctx, c.Client)
		if err != nil {
			return err
		}
		deletions, err = ask(ctx, resp.ControllerID)
		if errors.Is(err, admin.ErrNoReports) {
			return permanentError{err}
		}
		return err
	})
	return deletions, err
}
