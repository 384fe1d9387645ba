package controller

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// events holds what has happened since the loop's last step. Watches only set flags. The loop then reads the current state from
// ZooKeeper, and compares it with what it knows. Therefore the number and order of the changes do not matter.
type events struct {
	sessionChanged  bool
	controller      bool            // /controller was created, deleted or changed
	brokers         bool            // the registrations in /brokers/ids
	links           bool            // there is a new report on which brokers can reach each other; see inbox.links
	topics          bool            // the list in /brokers/topics
	topicData       map[string]bool // topics whose znodes have changed
	configs         map[string]bool // topics whose configurations have changed; "" stands for the defaults
	deletions       bool            // /admin/delete_topics
	preferred       bool            // /admin/preferred_replica_election
	reassignments   bool            // /admin/reassign_partitions
	tasks           bool            // work that is spread over several steps is ready to continue
	topicsToWrite   []*topic        // topics whose znodes are now due to be written, to end their finished reassignments
	logDirs         bool            // brokers report changes of their log directories
	isrChanges      bool            // leaders with an inter-broker protocol before 2.7 have changed ISRs in ZooKeeper
	responses       []brokerResponse
	alterPartitions []*alterPartitionRequest
	requests        []*loopRequest
	logEnds         []partitionLogs // what replicas have reported about the ends of their logs, for elections
	retryElections  bool            // the elections of all leaderless partitions must be repeated
	rebalance       bool            // it is time to check whether the preferred replicas lead
}

// sessionScope is the time during which the loop may use one ZooKeeper session. It starts
// when the session connects. It ends when the session expires, or when it may have expired
// without notice.
type sessionScope struct {
	id     session.ID // 0 if there is no session
	ctx    context.Context
	cancel context.CancelFunc
}

// inbox collects events for the loop. Any goroutine may add events without blocking: mu is
// held only for a few assignments. The size of the inbox is bounded: a flag that is set twice counts once, the controller
// has only a bounded number of requests to brokers under way, and each API handler waits for its own request.
//
// Unlike other events, the end of a session does not wait for the loop's next step. The session's callback, onSession, cancels
// the scope's context before a new session can open. A write that the loop is making at that time therefore fails.
type inbox struct {
	root  context.Context // parent of all session scopes
	wake  chan struct{}
	links atomic.Pointer[cluster.LinkReport] // the latest report; it is kept, because a newly elected controller needs it too

	mu     sync.Mutex
	events events
	scope  sessionScope
}

func newInbox(root context.Context) *inbox {
	return &inbox{root: root, wake: make(chan struct{}, 1)}
}

func (b *inbox) put(change func(e *events)) {
	b.mu.Lock()
	change(&b.events)
	b.mu.Unlock()
	async.Signal(b.wake)
}

// flag returns a ZooKeeper watch that sets a flag in the events, by calling raise, when it fires.
func (b *inbox) flag(raise func(e *events)) *session.Watch {
	return session.NewWatch(func(session.WatchEvent) { b.put(raise) })
}

func (b *inbox) take() (events, sessionScope) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.events
	b.events = events{}
	return e, b.scope
}

// hasRequests reports whether events.requests has got entries since the last step began.
func (b *inbox) hasRequests() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.events.requests) > 0
}

// waiting returns the number of events that the loop has not taken, for a metric.
func (b *inbox) waiting() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := &b.events
	n := len(e.topicData) + len(e.configs) + len(e.responses) + len(e.alterPartitions) +
		len(e.requests) + len(e.logEnds) + len(e.topicsToWrite)
	flags := []bool{
		e.sessionChanged, e.controller, e.brokers, e.links, e.topics, e.deletions, e.preferred,
		e.reassignments, e.tasks, e.logDirs, e.isrChanges, e.retryElections, e.rebalance,
	}
	for _, raised := range flags {
		if raised {
			n++
		}
	}
	return n
}

// beginSession starts the scope of a session, unless it has started already.
func (b *inbox) beginSession(id session.ID) {
	b.mu.Lock()
	if b.scope.id != id {
		b.endSessionLocked()
		ctx, cancel := context.WithCancel(b.root)
		b.scope = sessionScope{id: id, ctx: ctx, cancel: cancel}
		b.events.sessionChanged = true
	}
	b.mu.Unlock()
	async.Signal(b.wake)
}

func (b *inbox) endSession() {
	b.mu.Lock()
	b.endSessionLocked()
	b.mu.Unlock()
	async.Signal(b.wake)
}

func (b *inbox) endSessionLocked() {
	if b.scope.cancel != nil {
		b.scope.cancel()
		b.events.sessionChanged = true
	}
	b.scope = sessionScope{}
}

func (b *inbox) onSession(e session.Event) {
	switch e.Kind {
	case session.Connected:
		b.beginSession(e.Session)
	case session.TimedOut, session.Expired:
		b.endSession()
	}
	// Disconnected alone changes nothing, because the session may still be alive.
}
