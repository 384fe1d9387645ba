package share

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Call is a ShareFetch or ShareAcknowledge request in progress. It stores its acknowledgements and fetches records at
// the same time. Its response is ready when both have ended.
//
// [Manager.Handle] does all that needs no waiting. If the response is not ready then, [Call.Start] lets the call wait.
type Call struct {
	response Response
	acks     []Result // the results of the acknowledgements; the goroutine that stores one also sets its error
	fetch    fetch

	// unfinished counts what the response waits for. The response is sent when the count falls to 0. The count has:
	//
	//   - 1 for each partition whose acknowledgements are being stored. partition.acknowledge adds it.
	//   - 1 for the call itself, until Start has been called and any wait for records is over.
	unfinished atomic.Int32
	deliver    func(Response)      // sends the response
	protect    func(func()) func() // wraps work, so that its panic does not spread

	mustWait bool // Handle has found that the response must wait, for records or to delay a refusal
	wait     callWait
}

// Handle applies the acknowledgements of a request, and acquires the records that are there. If
// [Call.Response] has no response yet, call [Call.Start].
func (m *Manager) Handle(req *Request) *Call {
	c := &Call{}
	c.unfinished.Store(1)
	c.fetch = fetch{call: c, limits: req.Limits, began: m.now()}
	s, err := m.lockSession(req)
	if err != nil {
		c.refuse(m, req, err)
		return c
	}
	work, err := c.applyRequest(s, req)
	s.mu.Unlock()
	work.run(m)
	if err != nil {
		c.refuse(m, req, err)
		return c
	}
	if c.fetch.wantsRecords() {
		c.firstAttempt()
	}
	return c
}

func (c *Call) refuse(m *Manager, req *Request, err error) {
	c.response.Err = err
	if errors.Is(err, kerr.ShareSessionLimitReached) {
		m.logRefusal(req.Group, err)
		// Clients retry at once after this error. To slow them down, delay the refusal for as long as an empty fetch would wait.
		// The fetch of a refused request has no session, so it acquires nothing, and only waits for the timer.
		c.mustWait = req.Limits.MaxWait > 0
	}
}

// followUp is the work of a request that must wait until the session's lock is released. Each field may be nil.
type followUp struct {
	closed        *closedSession // the session that the request has closed
	replacedFetch *Call          // the member's previous fetch
	waitingFetch  *Call          // the member's waiting fetch, which may get records now that the member holds fewer
	prefetch      *prefetch      // limits how many records the member holds; nil in an ordinary share group
	acknowledged  []*partition   // the share-partitions that have got acknowledgements
}

// applyRequest updates the session, marks the acknowledgements, and prepares the fetch. The caller holds the session's
// lock. It must run the followUp afterwards, also after an error.
func (c *Call) applyRequest(s *session, req *Request) (work followUp, err error) {
	closes := req.Epoch == CloseEpoch
	if req.Fetch && !closes {
		if err := s.update(req); err != nil {
			work.closed = s.close(releaseRecords)
			return work, err
		}
	}
	s.lastRequest = c.fetch.began
	rules := s.rules()
	c.response.LockDuration = rules.LockDuration
	rights := rights{mayRead: req.MayRead}
	work.prefetch = s.newPrefetch(rules)
	// cleanStop is nil unless the member closes its session and gives records back.
	cleanStop := s.newCleanStop(req, rules)
	work.acknowledged = c.acknowledge(s, req, &rights, work.prefetch, cleanStop)
	if len(work.acknowledged) > 0 {
		s.exclusive.acknowledged() // matters for exclusive deliveries: the member is alive and works
	}
	if closes {
		s.cleanStop = cleanStop
		work.closed = s.close(releaseRecords)
		return work, nil
	}
	if req.Fetch {
		// Drop the partitions that the client has forgotten, unless the member still holds records of them.
		s.prune()
		listsAllPartitions := req.Epoch == OpenEpoch // the first response of a session also lists those without records
		c.fetch.prepare(s, listsAllPartitions, &rights)
		c.fetch.reportTopics(req)
		work.replacedFetch = s.fetch
		s.fetch = c
	}
	if work.prefetch != nil {
		work.prefetch.parts = s.attached() // all share-partitions of the session
		if c.fetch.wantsRecords() {
			c.fetch.applyPrefetch(work.prefetch)
		}
		if !req.Fetch { // a ShareAcknowledge request, which leaves the member's fetch waiting
			work.waitingFetch = s.fetch
		}
	}
	return work, nil
}

func (work *followUp) run(m *Manager) {
	work.closed.cleanUp()
	if work.replacedFetch != nil {
		work.replacedFetch.End() // it can still be waiting only if it came on another connection
	}
	if work.prefetch != nil && len(work.acknowledged) > 0 {
		work.prefetch.recordProgress(m.now())
	}
	for _, p := range work.acknowledged {
		p.step() // starts the write of the acknowledgements
	}
	if work.waitingFetch != nil {
		work.waitingFetch.resume()
	}
}

// leaseRenewalWait is how long a fetch may wait for the renewal of a lease, even if its MaxWait is shorter.
const leaseRenewalWait = 250 * time.Millisecond

// firstAttempt acquires the records that are there, and decides whether the fetch must wait.
func (c *Call) firstAttempt() {
	f := &c.fetch
	hasNoTimeToWait := f.limits.MaxWait <= 0
	isOver := f.attempt(hasNoTimeToWait)
	// A fetch that has started to renew a lease waits for that, even beyond MaxWait, unless it already has something to send. Without
	// this wait, a member that fetches rarely would always find the lease expired, and never get a record.
	hasSomethingToSend := f.mustRespond
	awaitsLease := f.renewsLease && !hasSomethingToSend
	if awaitsLease {
		f.limits.MaxWait = max(f.limits.MaxWait, leaseRenewalWait)
	}
	c.mustWait = !isOver || awaitsLease
}
