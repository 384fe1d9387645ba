package fetch

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/replica"
)

// fullFetch is the state of a full fetch. Afterwards its partition set becomes a session, stays with the connection as a spare for
// the next full fetch, or is closed.
//
// Manager.full reads the partitions, and calls prepareWait if they have too little. With or without a wait, the fetch ends in
// Delayed.conclude, which applies the client's quota and calls finish. A fetch that waits tries to open its session before the wait,
// so that the session's memory covers the set. Otherwise finish opens it.
type fullFetch struct {
	Delayed
	m          *Manager
	connection *connection
	session    *session // nil unless the fetch has opened one
}

// full serves a full fetch. It returns the response, or a Delayed if the fetch must wait.
func (m *Manager) full(ctx context.Context, req *Request) (Response, *Delayed) {
	f := &fullFetch{m: m, connection: m.connectionOf(ctx)}
	set, wasSpare := f.setFor(req)
	set.recordTopics(req) // for the report of which client reads which topics
	budgets := m.budgetsOf(req)
	// Watching partitions for new records is costly, and pays off only if later fetches use the set again. Otherwise the set
	// begins to watch only when the fetch has to wait.
	asksForSession := req.SessionEpoch == InitialEpoch
	sessionIsLikely := asksForSession && budgets.sessions.Left() >= set.cost()
	reuseIsLikely := sessionIsLikely || wasSpare
	f.collector = collector{set: set, lookup: m.lookup, req: req, isFullFetch: true, defersWatching: !reuseIsLikely}
	f.buildResponse = f.finish
	if done := f.collector.run(); done {
		return f.conclude(), nil
	}
	return f.prepareWait(budgets)
}

// prepareWait finds memory for the set of a fetch that must wait: in the budget of sessions, or else in that of waiting fetches.
func (f *fullFetch) prepareWait(budgets *readerBudgets) (Response, *Delayed) {
	c := &f.collector
	active := c.bytes > 0
	f.openSession(active)
	if f.session == nil {
		if fits := c.set.charge(&budgets.waiting.Counter); !fits {
			budgets.waiting.CountRefusal()
			return f.waitLightly()
		}
	}
	if done := c.startWatching(); done { // records have arrived meanwhile
		return f.conclude(), nil
	}
	return Response{}, f.m.delay(&f.Delayed)
}

// setFor returns a set with the partitions of a request: the spare set of the connection, or a new one.
func (f *fullFetch) setFor(req *Request) (s *partitionSet, wasSpare bool) {
	// A consumer waits for the high watermark to rise, and a follower for any append. Only consumers have spare sets.
	awaited := replica.Commits
	if req.Reader.IsFollower() {
		awaited = replica.Appends
	} else if spare := f.connection.takeSpare(req); spare != nil {
		return spare, true
	}
	s = newSet(req.ByID, len(req.Partitions))
	s.subject = req.Subject
	s.awaited = awaited
	for i := range req.Partitions {
		s.put(&req.Partitions[i])
	}
	return s, false
}

// openSession opens a session, if the request asks for one and there is room. active means that the fetch has found records.
// The new session is then allowed to evict one that has had no records lately.
func (f *fullFetch) openSession(active bool) {
	c, ctx := &f.collector, f.connection.ctx
	if f.session != nil || c.req.SessionEpoch != InitialEpoch || ctx.Err() != nil {
		return
	}
	f.session = f.m.sessions.open(ctx, &f.m.budgetsOf(c.req).sessions, c.set, c.req, active)
	if f.session == nil {
		return
	}
	c.set.discharge() // the set may be in the budget of waiting fetches; the budget of sessions counts it now
	// Some clients ask for a session with every fetch and never use one, which would fill the cache. So the connection remembers its
	// two newest sessions. The one that drops out of that list ends, unless the client has used it.
	droppedID := f.connection.pushSession(f.session.id)
	f.m.sessions.endIfNeverUsed(droppedID)
}

// waitLightly lets the fetch wait without its set, for which there is no memory. A much smaller structure (see lightWaits)
// watches the partitions instead. A new Delayed then takes the place of f, and builds the response without f.finish.
func (f *fullFetch) waitLightly() (Response, *Delayed) {
	d, mustWait := f.m.lightWaits.begin(&f.collector)
	if !mustWait {
		return f.conclude(), nil
	}
	f.collector.dropResults()
	f.collector.set.close()
	return Response{}, f.m.delay(d)
}

// finish builds the response. It also gives the set to a session or to the connection, or closes it. If the client is throttled,
// throttleTime is its pause, and results is empty.
func (f *fullFetch) finish(results []Result, throttleTime time.Duration) Response {
	c := &f.collector
	resp := Response{Results: results, Throttled: throttleTime}
	active := hasRecords(results)
	if throttleTime == 0 {
		f.openSession(active)
	}
	switch {
	case f.session == nil:
		f.keepOrClose()
	case throttleTime > 0: // the session was opened before the wait; the client does not get its id, and will ask for a new one
		f.session.abort()
	default:
		if c.defersWatching {
			// The fetch has not waited, so nothing is watched yet, and the session would miss new records. Its next fetch must
			// read every partition, which starts the watches.
			c.set.markAllForReading()
		}
		resp.SessionID = f.session.id
		f.session.release(active) // the session is free for the client's next fetch
	}
	return resp
}

// keepOrClose makes a consumer's set the spare set of its connection, if there is memory for it. Otherwise it closes the set. Spare
// sets share one budget with the sets of waiting fetches. A set that has waited is not charged twice.
func (f *fullFetch) keepOrClose() {
	s := f.collector.set
	wanted := !f.collector.req.Reader.IsFollower() && s.reusable()
	if wanted && s.charge(&f.m.clientBudgets.waiting.Counter) {
		if kept := f.connection.keepSpare(s); kept {
			return
		}
	}
	s.close()
}
