package declared

import (
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// This file plans the delivery limit of a queue. The queue's waits are the pauses between the deliveries of a record that fails.
// Three waits need a limit of four. The first case that applies gives the limit:
//
//  1. The user's file states a limit: that limit.
//  2. The queue already runs with the file's waits and the brokers' default limit: that default, as with the queue commands.
//  3. The brokers' default is high enough for the waits: that default.
//  4. Otherwise: the default, raised to what the waits need, as far as the brokers allow.
//
// q is the queue's entry in the user's file, and present is its state in the cluster.

// wantedLimit returns the delivery limit that the queue is to have. isRaised is true if the plan has raised it (case 4).
func (q queue) wantedLimit(present presentQueue) (limit queues.Limit, isRaised bool) {
	unraised, needsRaise := q.unraisedLimit(present)
	switch {
	case present.probed != nil: // the limit was worked out before the planning, when the brokers could be asked what they allow
		limit = present.probed.limit
	case needsRaise:
		limit = q.guessRaise(unraised, present)
	default:
		limit = unraised
	}
	return limit, limit.Deliveries > unraised.Deliveries
}

// unraisedLimit returns the file's limit, or else the brokers' default. needsRaise is true in case 4.
func (q queue) unraisedLimit(present presentQueue) (limit queues.Limit, needsRaise bool) {
	if stated, isStated := q.stated[groupconfig.DeliveryLimit]; isStated {
		return queues.NewLimit(q.waits(), stated), false
	}
	setting := present.config[groupconfig.DeliveryLimit]
	defaultLimit := queues.NewLimit(q.waits(), defaultOf(setting))
	runsWithDefault := !isOwn(setting)
	if runsWithDefault && q.keepsRetryWaits(present) {
		return defaultLimit, false
	}
	return defaultLimit, defaultLimit.IsTooLow()
}

// guessRaise raises the default delivery limit to what the waits need, when the brokers could not be asked for their maximum.
//
// There is one exception. Suppose that the default is 5, the queue's unchanged waits need 30, and the queue has the limit 10. An
// earlier run has then probably found that the brokers allow no more than 10. So the queue keeps that limit.
func (q queue) guessRaise(defaultLimit queues.Limit, present presentQueue) queues.Limit {
	current := queues.NewLimit(q.waits(), present.config.Text(groupconfig.DeliveryLimit))
	if q.keepsRetryWaits(present) && current.Deliveries > defaultLimit.Deliveries && current.IsTooLow() {
		return current
	}
	// RaisedTo also notes the old limit from present.config, so that the warning can name it.
	return defaultLimit.RaisedTo(defaultLimit.Needed(), present.config)
}

// keepsRetryWaits reports whether the queue exists, and already has the file's waits between retries.
func (q queue) keepsRetryWaits(present presentQueue) bool {
	exists := present.kind != ""
	return exists && hasValue(present.config[groupconfig.RetryBackoff], q.waits())
}
