package queues

import (
	"context"
	"fmt"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// Limit is the delivery limit of a queue, with the length of the queue's list of waits between retries. To use all waits, a record
// needs one delivery more than there are waits. For example, the waits 1s,10s need three deliveries. Therefore, when the waits of
// a queue change, its limit is raised to that number, unless the user has chosen a limit.
type Limit struct {
	Waits      int   // the number of waits
	Deliveries int   // the delivery limit; 0 if it is not known
	RaisedFrom int   // the previous limit if it is raised, or else 0
	Refusal    error // says why the brokers do not accept the limit that the waits need
}

// NewLimit returns the limit for values of the settings gracchus.retry.backoff.ms and share.delivery.count.limit.
func NewLimit(waits, deliveries string) Limit {
	return Limit{Waits: len(groupconfig.SplitList(waits)), Deliveries: intOrZero(deliveries)}
}

// Needed returns the lowest delivery limit with which all waits are used.
func (l Limit) Needed() int { return l.Waits + 1 }

// IsTooLow reports whether the queue would give a record up before its last wait.
func (l Limit) IsTooLow() bool { return l.Deliveries > 0 && l.Deliveries < l.Needed() }

// Setting returns the limit as a setting.
func (l Limit) Setting() admin.Property { return intSetting(groupconfig.DeliveryLimit, l.Deliveries) }

// Raise returns the limit that the waits need. If the brokers refuse that, it returns the highest limit that they accept. It finds
// that limit by letting the brokers validate values for the Prober's queue.
func (p Prober) Raise(ctx context.Context, l Limit) (Limit, error) {
	// p.Accepted is a cache that the Probers of several queues can share. Bypass the cache, because the answer can differ from queue
	// to queue: if a queue's dead letters contain their records, a change of its limit can need the right to read that queue's
	// topics.
	uncached := p
	uncached.Accepted = nil
	allowed, refusal, err := uncached.highestAccepted(ctx, groupconfig.DeliveryLimit, l.Needed())
	if err != nil {
		return l, err
	}
	l.Refusal = refusal
	return l.RaisedTo(allowed, p.Present), nil
}

// RaisedTo returns the limit with another number of deliveries. present has the settings of the queue before the change.
func (l Limit) RaisedTo(deliveries int, present admin.ConfigValues) Limit {
	l.Deliveries = deliveries
	before := intOrZero(present.Text(groupconfig.DeliveryLimit))
	if before < deliveries {
		l.RaisedFrom = before
	}
	return l
}

// Warnings returns a sentence for the user if the limit is raised, and one if it is too low for all waits.
func (l Limit) Warnings(queue string) (warnings []string) {
	if l.RaisedFrom > 0 {
		warnings = append(warnings, fmt.Sprintf("the delivery limit of queue %s rises from %d to %d, because of its %d waits",
			queue, l.RaisedFrom, l.Deliveries, l.Waits))
	}
	if !l.IsTooLow() {
		return warnings
	}
	advice := "raise " + groupconfig.DeliveryLimit + ", or give it fewer waits"
	if l.Refusal != nil { // a shorter list still covers all retries, because its last wait is used for each further one
		advice = fmt.Sprintf("give it fewer waits, because the last one repeats. The brokers refuse a limit of %d: %s",
			l.Needed(), text.OneLine(l.Refusal))
	}
	return append(warnings, fmt.Sprintf("queue %s gives a record up after %d deliveries, so it uses only %d of its %d waits; %s",
		queue, l.Deliveries, l.Deliveries-1, l.Waits, advice))
}
