package share

import (
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/share/internal/pace"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// extendEvery is the shortest time between two extensions of a member's locks.
const extendEvery = 250 * time.Millisecond

// memberPace is what a session of a job queue knows of its member's work.
type memberPace struct {
	// mu is held while a fetch acquires, so that two fetches cannot exceed the prefetch. Take it without the session's lock.
	mu       sync.Mutex
	pace     pace.Pace
	extended time.Duration
}

// prefetch applies the prefetch of a job queue to one request, and limits the wait of its fetch.
type prefetch struct {
	*memberPace
	holder queue.Holder
	rules  *queue.Rules
	parts  []*partition // in which the member may hold records; also forgotten ones
	// These are facts of the last attempt.
	held    int64
	atLimit bool
}

// newPrefetch returns the prefetch of a request. The caller holds the session's lock.
func (s *session) newPrefetch(rules *queue.Rules) *prefetch {
	if s.pace == nil {
		s.pace = &memberPace{}
	}
	p := &prefetch{memberPace: s.pace, holder: s.holder, rules: rules, parts: make([]*partition, 0, len(s.entries))}
	for _, e := range s.entries {
		if e.part != nil {
			p.parts = append(p.parts, e.part)
		}
	}
	return p
}

// acknowledged notes the acknowledgements of a request. Call it before the step of the marked share-partitions.
func (p *prefetch) acknowledged(req *Request, marked []*partition, now time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if slices.ContainsFunc(req.Partitions, acceptsRecords) {
		p.pace.Accepted()
	}
	p.count(now)
	if p.held > 0 && p.rules.Prefetch == groupconfig.PrefetchAuto && now-p.extended >= extendEvery {
		p.extendLocks(marked, now)
	}
}

func acceptsRecords(q PartitionRequest) bool {
	return slices.ContainsFunc(q.Acks, func(a Ack) bool { return slices.Contains(a.Types, queue.Accept) })
}

// extendLocks renews the locks of the records that wait in the client behind those that it has acknowledged. A
// record of an earlier delivery keeps its lock, because its job may hang.
func (p *prefetch) extendLocks(marked []*partition, now time.Duration) {
	since := queue.Never
	for _, part := range marked {
		part.apply(func(m *stateMachine) { since = min(since, m.OldestAcknowledged(p.holder)) })
	}
	if since == queue.Never {
		return
	}
	p.extended = now
	// The partitions of one response are acquired one after the other.
	since -= extendEvery
	for _, part := range p.parts {
		part.apply(func(m *stateMachine) { m.ExtendLocks(p.holder, since, part.input()) })
	}
}

// count counts the records that the member holds. The caller holds mu.
func (p *prefetch) count(now time.Duration) {
	p.held = 0
	for _, part := range p.parts {
		part.apply(func(m *stateMachine) { p.held += m.Held(p.holder) })
	}
	p.pace.Observe(p.held, now)
}

// narrow returns the limits of an attempt. The caller holds mu.
func (p *prefetch) narrow(asked Limits, now time.Duration) Limits {
	p.count(now)
	limit := int64(p.rules.Prefetch)
	switch p.rules.Prefetch {
	case 0:
		return asked
	case groupconfig.PrefetchAuto:
		limit = p.pace.Limit(now)
		if limit-p.held >= 2*int64(asked.MaxRecords) { // whole batches are cheaper
			p.atLimit = false
			return asked
		}
	}
	p.atLimit = p.held >= limit
	asked.MaxRecords = int32(min(int64(asked.MaxRecords), max(limit-p.held, 0)))
	asked.Exact = true
	return asked
}

// wait returns how long a fetch may wait. Clients send no acknowledgement while their fetch waits.
func (p *prefetch) wait(now time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.held == 0 {
		return queue.Never
	}
	return p.pace.Wait(now)
}
