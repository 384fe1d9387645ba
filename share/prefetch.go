package share

import (
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/share/internal/pace"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// This file applies gracchus.prefetch, which limits how many records a member of a job queue holds from this broker.
//
// The setting is a fixed number, or auto. With auto, the limit follows the member's "pace", which is how fast it finishes its
// records.

const (
	// renewalInterval is the shortest time between two renewals of a member's locks on records (see recordProgress).
	renewalInterval = 250 * time.Millisecond
	// sameResponseMargin is how far apart the delivery times of one response's records are assumed to be at most. They differ,
	// because the partitions of a response are acquired one after the other.
	sameResponseMargin = 250 * time.Millisecond
)

// memberPace is what a session of a job queue knows of its member's work.
type memberPace struct {
	// mu is held while a fetch acquires records, so that two fetches together cannot exceed the prefetch. Do not hold the session's
	// mutex when you take it.
	mu             sync.Mutex
	pace           pace.Pace
	locksRenewedAt time.Duration

	roundRobin roundRobin // shortens the waits of a client that fetches from one broker at a time; not guarded by mu
}

// prefetch applies the prefetch of a job queue to one request, and limits the wait of its fetch.
type prefetch struct {
	*memberPace
	holder queue.Holder
	rules  *queue.Rules
	parts  []*partition // where the member may hold records; includes share-partitions that the client no longer fetches

	oldestAcked time.Duration // the earliest delivery time of the records that the request acknowledges; queue.Never without any
	accepted    bool          // one of the request's acknowledgements has the type Accept

	// A fetch may try several times to acquire records. These fields describe its last attempt.
	held    int64 // the number of records that the member holds
	atLimit bool  // the member holds as many records as its limit allows
}

// newPrefetch returns the prefetch of a request, or nil unless the group is a job queue. The caller holds the session's lock, and
// must set the field parts later, when the request has attached its share-partitions.
func (s *session) newPrefetch(rules *queue.Rules) *prefetch {
	if !rules.IsJobQueue() {
		return nil
	}
	if s.pace == nil {
		s.pace = &memberPace{}
	}
	return &prefetch{memberPace: s.pace, holder: s.holder, rules: rules, oldestAcked: queue.Never}
}

// acknowledge passes acknowledgements to a share-partition, and keeps what recordProgress needs to know of them. The
// caller holds the session's lock.
func (p *prefetch) acknowledge(part *partition, acks []Ack, pending pendingAck) error {
	delivered := part.deliveredAt(p.holder, acks[0].First)
	if err := part.acknowledge(p.holder, acks, pending); err != nil {
		return err
	}
	p.oldestAcked = min(p.oldestAcked, delivered)
	p.accepted = p.accepted || slices.ContainsFunc(acks, func(a Ack) bool { return slices.Contains(a.Types, queue.Accept) })
	return nil
}

// recordProgress updates the member's pace after the acknowledgements of a request.
//
// With gracchus.prefetch=auto it also renews the locks of the records that were delivered with or after an acknowledged one. These
// are probably just waiting in the client for their turn. An older record may be a job that hangs, so its lock is left to expire.
func (p *prefetch) recordProgress(now time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.accepted {
		p.pace.Accepted()
	}
	p.updateHeld(now)
	mayRenew := p.rules.Prefetch == groupconfig.PrefetchAuto && p.held > 0 && p.oldestAcked != queue.Never
	if !mayRenew || now-p.locksRenewedAt < renewalInterval {
		return
	}
	p.locksRenewedAt = now
	since := p.oldestAcked - sameResponseMargin
	for _, part := range p.parts {
		part.renewLocks(p.holder, since, p.rules, now)
	}
}

// updateHeld updates p.held, and passes that number to the member's pace. The caller holds mu.
func (p *prefetch) updateHeld(now time.Duration) {
	p.held = 0
	for _, part := range p.parts {
		p.held += part.countHeld(p.holder)
	}
	p.pace.Observe(p.held, p.rules.LockDuration, now)
}

// narrow lowers the limits that the client has asked for to what the prefetch still allows. The caller holds mu.
func (p *prefetch) narrow(asked Limits, now time.Duration) Limits {
	p.updateHeld(now)
	limit := int64(p.rules.Prefetch)
	switch p.rules.Prefetch {
	case 0: // no limit is set
		return asked
	case groupconfig.PrefetchAuto:
		limit = p.pace.Limit(now)
		// A fetch normally takes its last batch whole, even beyond MaxRecords, because that is cheaper than an exact count.
		// Allow that while the member is far from its limit, with room for twice the records that it asks for.
		if limit-p.held >= 2*int64(asked.MaxRecords) {
			p.atLimit = false
			return asked
		}
	}
	p.atLimit = p.held >= limit
	asked.MaxRecords = int32(min(int64(asked.MaxRecords), max(limit-p.held, 0)))
	asked.Exact = true // do not exceed MaxRecords to complete a batch
	return asked
}

// wait returns how long a fetch may wait for records. Clients send no acknowledgement while their fetch waits, so the wait is
// short while the member holds records. If it holds none, the result is queue.Never, which means no limit.
func (p *prefetch) wait(now time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.held == 0 {
		return queue.Never
	}
	return p.pace.Wait(now)
}
