package declared

import (
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// This file plans the delivery limit of a queue (a share group). The queue's waits are the pauses between the deliveries of a record
// that fails. Three waits need a limit of four, so the plan may have to raise the limit.
//
// q is the queue's entry in the user's file, and present is its state in the cluster.

// wantedLimit returns the delivery limit that the queue is to have. That is the stated limit, or else the brokers' default. If the
// default is too low for the queue's waits, the plan raises it as far as the brokers allow, and isRaised is true.
func (q queue) wantedLimit(present presentQueue) (limit queues.Limit, isRaised bool) {
	unraised, needsRaise := q.unraisedLimit(present)
	switch {
	case present.probed != nil: // the brokers were asked before the planning
		limit = present.probed.limit // the same as unraised, or else the raised limit that the brokers accept
	case needsRaise:
		limit = q.guessRaise(unraised, present)
	default:
		limit = unraised
	}
	return limit, limit.Deliveries > unraised.Deliveries
}

// unraisedLimit returns the stated delivery limit, or else the brokers' default. needsRaise is true if that default is too low for
// the queue's waits. The exception is an existing queue that has no limit of its own and keeps its waits: the plan leaves its limit
// alone, as the queue commands do.
func (q queue) unraisedLimit(present presentQueue) (limit queues.Limit, needsRaise bool) {
	if stated, isStated := q.stated[groupconfig.DeliveryLimit]; isStated {
		return queues.NewLimit(q.waits(), stated), false
	}
	current := present.config[groupconfig.DeliveryLimit]
	limit = queues.NewLimit(q.waits(), defaultOf(current))
	if !isOwn(current) && q.keepsWaits(present) {
		return limit, false
	}
	return limit, limit.IsTooLow()
}

// guessRaise raises the default delivery limit to what the waits need, when the brokers could not be asked for their maximum.
//
// There is one exception. Suppose that the default is 5, the queue's unchanged waits need 30, and the queue has the limit 10. An
// earlier run has then probably found that the brokers allow no more than 10. So the queue keeps that limit.
func (q queue) guessRaise(defaultLimit queues.Limit, present presentQueue) queues.Limit {
	current := queues.NewLimit(q.waits(), present.config.Text(groupconfig.DeliveryLimit))
	if q.keepsWaits(present) && current.Deliveries > defaultLimit.Deliveries && current.IsTooLow() {
		return current
	}
	// RaisedTo also notes the old limit from present.config, so that the warning can name it.
	return defaultLimit.RaisedTo(defaultLimit.Needed(), present.config)
}

// keepsWaits reports whether the queue exists, and already has the file's waits between retries.
func (q queue) keepsWaits(present presentQueue) bool {
	return present.kind != "" && hasValue(present.config[groupconfig.RetryBackoff], q.waits())
}
