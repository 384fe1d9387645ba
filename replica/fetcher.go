package replica

import (
	"context"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/journal"
)

// fetcher replicates partitions from one leader to one log directory. It has one connection, one fetch session and one request
// under way. The next request tells the leader what has arrived, which advances the leader's high watermark. So the fetcher
// sends it as soon as the last response is in the logs.
//
// Only the goroutine that executes the method run uses the fields, except where a comment says otherwise.
type fetcher struct {
	pool  *fetcherPool  // what all fetchers of the broker share; safe for concurrent use
	group *fetcherGroup // the fetchers that have the same leader and log directory
	fetcherID
	logger *slog.Logger

	// Other goroutines add and remove partitions through changes. The loop applies them between two requests.
	changesMu sync.Mutex // guards changes and cancel
	changes   map[*Partition]assignment
	wakeup    chan struct{}      // ends a pause of the loop; holds at most one signal
	cancel    context.CancelFunc // interrupts run; nil before it has started

	counts           partitionCounts // the assigned partitions by topic, to balance the fetchers; guarded by fetcherPool.mu
	mustRedistribute atomic.Bool     // the number of fetchers has changed; any goroutine may set it

	// Any goroutine may check these.
	silence   peer.Silence // tells whether the leader has stopped responding
	overdueAt atomic.Int64 // when the response to the request under way is overdue, in Unix nanoseconds; 0 without a request

	// For metrics; any goroutine may read them.
	numPartitions atomic.Int64
	requests      metrics.Counter
	rate          metrics.Rate // requests per second

	partitions     map[*Partition]*fetchedPartition
	byTarget       map[fetchTarget]*fetchedPartition // by topic id or name and partition, as responses identify them
	lagging        map[*fetchedPartition]struct{}    // those that lacked committed records after their last response
	inDoubt        map[*fetchedPartition]*doubtCheck // those whose logs may have lost records
	withoutTopicID int                               // the number of those whose topic has no id

	// These partitions are left out of the session at times.
	delays   delays   // they wait after an error, or because of a replication throttle
	backlogs backlogs // they are far behind, and are replicated with pauses that protect producers

	// The exchange with the leader.
	conn               peer.FetchConn
	session            fetchSession
	sessionBrokerEpoch int64              // the broker epoch that the session's requests carry
	response           kmsg.FetchResponse // reused
	failures           int                // consecutive failures of connections or requests

	// The work that a response leaves to do before the next request. The slices are reused.
	unsynced   []*fetchedPartition       // partitions to sync
	hold       journal.Hold              // has the appends of the response that is being applied
	startMoved []protocol.TopicPartition // partitions whose log start offset has moved
	outOfRange []*fetchedPartition       // partitions whose logs end outside of the leader's log
	objections []*fetchedPartition       // partitions that were told to truncate committed records
}

func newFetcher(g *fetcherGroup, number int, pool *fetcherPool) *fetcher {
	return &fetcher{
		pool:       pool,
		group:      g,
		fetcherID:  fetcherID{g.leader, number},
		logger:     pool.logger.With("leader", g.leader),
		counts:     partitionCounts{byTopic: map[string]int32{}},
		changes:    map[*Partition]assignment{},
		wakeup:     make(chan struct{}, 1),
		session:    newFetchSession(),
		partitions: map[*Partition]*fetchedPartition{},
		byTarget:   map[fetchTarget]*fetchedPartition{},
		lagging:    map[*fetchedPartition]struct{}{},
		inDoubt:    map[*fetchedPartition]*doubtCheck{},
		backlogs: backlogs{
			active:             map[*fetchedPartition]struct{}{},
			chunksPerPause:     pool.sizes.TransferSteps,
			competingProducers: &g.producers,
		},
		conn: peer.FetchConn{
			ClientID: "broker-" + strconv.Itoa(int(pool.broker)) + "-fetcher-" + strconv.Itoa(number),
			Timeout:  pool.settings.SocketTimeout,
		},
	}
}

// interrupt makes the fetcher close its connection and open a new one. A leader that loses its power does not close the
// connection. Without an interrupt, the fetcher would wait for replica.socket.timeout.ms, even if the leader is back sooner.
func (f *fetcher) interrupt() {
	f.changesMu.Lock()
	defer f.changesMu.Unlock()
	if f.cancel != nil {
		f.cancel()
	}
}

// responseMargin is how much longer than replica.fetch.wait.max.ms a response may take before it is overdue.
const responseMargin = time.Second

// isOverdue reports whether the leader should have responded to the request under way.
func (f *fetcher) isOverdue() bool {
	at := f.overdueAt.Load()
	return at != 0 && time.Now().UnixNano() > at
}

// run fetches until ctx ends or the fetcher has no partitions. After an interrupt, it starts over with a new connection.
func (f *fetcher) run(ctx context.Context) {
	for ctx.Err() == nil {
		untilInterrupt, cancel := context.WithCancel(ctx)
		f.changesMu.Lock()
		f.cancel = cancel
		f.changesMu.Unlock()
		f.fetchUntilDone(untilInterrupt)
		cancel()
		retired := f.pool.retire(f) // removes the fetcher, unless it still has partitions or has just got new ones
		if retired {
			f.applyRoleChanges() // applies the last removals, which cancels the background work for those partitions
			return
		}
		f.failures = 0
		f.restartSession()
	}
}

// fetchUntilDone returns when ctx ends or nothing is left to fetch.
func (f *fetcher) fetchUntilDone(ctx context.Context) {
	defer f.conn.Close()
	for ctx.Err() == nil {
		if f.mustRedistribute.Load() {
			f.redistribute()
		}
		f.applyRoleChanges()
		if len(f.partitions) == 0 {
			return
		}
		now := time.Now()
		// Decide which partitions are in the session for this request.
		f.retryDelayed(now)
		f.throttle(now)
		f.resumeCatchUp(now)
		f.sync()
		if f.session.empty() {
			f.idle(ctx)
			continue
		}
		err := f.fetch(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			f.backOffAfterFailure(ctx, err)
			continue
		}
		f.failures = 0
	}
}

// backOffAfterFailure gives up the connection and the session, and pauses. A new assignment ends the pause.
func (f *fetcher) backOffAfterFailure(ctx context.Context, err error) {
	f.failures++
	f.pool.lastFailure.Store(new(time.Now()))
	f.logger.Debug("a fetch has failed", "err", err, "times", f.failures)
	f.conn.Close()
	f.restartSession()
	select {
	case <-time.After(f.backoff(f.failures)):
	case <-f.wakeup:
		f.failures = 0
	case <-ctx.Done():
	}
}

// idle waits until there may be something to fetch: the assignments change, or the first pause or delay ends.
func (f *fetcher) idle(ctx context.Context) {
	resumeAt := f.backlogs.pausedUntil
	if d, ok := f.delays.earliest(); ok && (resumeAt.IsZero() || d.until.Before(resumeAt)) {
		resumeAt = d.until
	}
	var due <-chan time.Time
	if !resumeAt.IsZero() {
		timer := time.NewTimer(time.Until(resumeAt))
		defer timer.Stop()
		due = timer.C
	}
	select {
	case <-ctx.Done():
	case <-f.wakeup:
	case <-due:
	}
}

// fetch sends one request and applies the response. An error concerns all partitions.
func (f *fetcher) fetch(ctx context.Context) error {
	f.silence.Sent() // before connect, so that a leader that accepts no connection counts as silent too
	if err := f.connect(ctx); err != nil {
		return err
	}
	if err := f.conn.Reauthenticate(ctx); err != nil {
		return err
	}
	if epoch := f.pool.brokerEpoch(); epoch != f.sessionBrokerEpoch {
		// This broker has registered again. The leader learns the new broker epoch only for the partitions that a request
		// names, and a session leaves out idle partitions. So begin a new session, which names all of them. Otherwise the
		// leader would go on using the old broker epoch when it asks the controller to add this replica to an ISR.
		f.sessionBrokerEpoch = epoch
		f.restartSession()
	}
	req := f.session.request(f.pool.broker, f.sessionBrokerEpoch, &f.pool.settings)
	sentAt := time.Now()
	if err := f.roundTrip(ctx, req, sentAt); err != nil {
		return err
	}
	switch err := kerr.ErrorForCode(f.response.ErrorCode); err {
	case nil:
	case kerr.FetchSessionIDNotFound, kerr.InvalidFetchSessionEpoch, kerr.FetchSessionTopicIDError:
		f.logger.Debug("a new fetch session is needed", "err", err)
		f.restartSession()
		return nil
	default:
		return err
	}
	f.session.responded(f.response.SessionID)
	if err := f.apply(ctx); err != nil {
		return err
	}
	if f.session.epoch == sessionInitial {
		f.restartSession() // the leader has not created a session, so the next request must name all partitions again
	}
	f.pauseCatchUp(sentAt)
	return nil
}

// roundTrip lowers the size and the waiting time of a request where needed, sends it, and reads the response into f.response.
func (f *fetcher) roundTrip(ctx context.Context, req *kmsg.FetchRequest, sentAt time.Time) error {
	f.pool.limitForMemory(req)
	memoryShare := req.MaxBytes // this fetcher's share of the broker's memory for responses
	f.limitForCatchUp(req, sentAt)
	f.limitForRetries(req, sentAt)
	f.response.Version = req.Version
	f.overdueAt.Store(sentAt.Add(f.pool.settings.FetchWait + responseMargin).UnixNano())
	defer f.overdueAt.Store(0)
	if err := f.conn.RoundTrip(ctx, req, &f.response, f.pool.settings.FetchWait); err != nil {
		return err
	}
	f.silence.Responded()
	f.requests.Inc()
	limitedByMemory := memoryShare < f.pool.settings.ResponseMaxBytes && FillsMemoryShare(&f.response, int64(memoryShare))
	if limitedByMemory {
		f.pool.memoryShortages.CountRefusal() // for the metrics: more memory would have made the response larger
	}
	return nil
}

func (f *fetcher) connect(ctx context.Context) error {
	if !f.conn.IsClosed() {
		return nil
	}
	conn, err := f.pool.peers.Connect(ctx, f.leader)
	if err == nil {
		f.conn.Open(conn)
	}
	return err
}
