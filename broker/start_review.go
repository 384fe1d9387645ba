package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/broker/backup/review"
)

// startReview starts the review that follows the restore of a backup. Until the operator has decided about a topic, the review suspends
// its retention and unclean elections, and keeps stray logs: those that the backup does not know. The hooks apply the decisions while
// the broker runs.
func (p *parts) startReview(context.Context) error {
	p.zkConnection.OnSession(p.review.OnSession)
	p.configs.OnTopicChange(p.review.OnTopicChange)
	p.health.Restore = p.review.Problems // the broker's health report shows the problems of the review
	p.review.Start(review.Hooks{
		Reconfigure: p.configs.Watcher().Reload,  // resumes the retention of a topic
		Elect:       p.controller.RetryElections, // repeats the elections that the review has held up
		Delete:      p.replicas.Roles.DeleteStrays,
		// A stray log blocks the replica of the same name. A notice of a failed log directory makes the controller send
		// LeaderAndIsr for this broker's replicas again.
		ResendRoles: p.dirFailures.RequestRoles,
	})
	return nil
}
