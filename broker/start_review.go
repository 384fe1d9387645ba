package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/broker/backup/review"
)

// startReview applies the operator's decisions about a restored cluster while the broker runs.
func (p *parts) startReview(context.Context) error {
	p.zookeeper.OnSession(p.review.OnSession)
	p.configs.OnTopicChange(p.review.OnTopicChange)
	p.health.Restore = p.review.Problems
	p.review.Start(review.Hooks{
		Reconfigure: p.configs.Watcher().Reload,
		Elect:       p.controller.AllowUncleanElection,
		Delete:      p.replicas.Roles.DeleteStrays,
		ResendRoles: p.failures.NotifyLater,
	})
	return nil
}
