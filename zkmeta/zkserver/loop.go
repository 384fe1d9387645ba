package zkserver

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

const (
	// batchRequests and batchBytes limit one commit, so that waiting clients get their responses soon.
	batchRequests = 4096
	batchBytes    = 4 << 20
	// turnRequests is the number of requests of one connection that are served before the next connection is.
	turnRequests = 64
)

// clock measures the monotonic time since the server was created.
type clock struct{ start time.Time }

func (c clock) now() time.Duration { return time.Since(c.start) }

// loop holds the state of the ZooKeeper server. The method load fills it. From then on, only the goroutine in the method run
// uses it. Other goroutines only add connections to the inbox.
//
// In each round the loop serves the waiting requests in memory. It stages the responses and watch events in order. Then it
// stores all changes with one commit, and after that sends the output. This has three effects:
//
//   - A client never sees a change that could still be lost.
//   - Each connection gets the events of a change before any response that could show the
//     change.
//   - While a commit runs, the requests for the next one collect, and share its fsync.
//
// If a commit fails, the state in memory is ahead of the store. The loop then ends without
// sending the output. If the commit failed only because the disk is full, the loop reverts
// to the state of the store and continues (disk_full.go).
type loop struct {
	cfg   Config
	log   *slog.Logger
	store Store
	inbox *inbox
	clock clock

	refusals loglimit.Limit // limits the log lines about clients that are refused or disconnected

	tree     *tree
	sessions map[int64]*session
	watches  *watchTable
	zxid     int64 // of the last transaction

	storedZxid         int64              // of the last commit; nothingStored before the first one
	dirtySessions      map[int64]struct{} // the sessions that the next commit must store or delete
	watchEvents        []watchEvent       // of the current transaction
	stagedConns        []*conn            // connections with staged output, or to be closed
	served             int                // requests since the last commit
	nextContainerCheck time.Duration      // when to delete the empty containers
	nextCheck          time.Duration      // when to look for expired sessions and containers
	full               bool               // the disk is full: changes are rejected
	nextRoomCheck      time.Duration      // while the disk is full: when to check whether it has room again
	stats              stats
}

func newLoop(cfg Config, store Store, in *inbox) *loop {
	return &loop{
		cfg: cfg, log: cfg.Logger, store: store, inbox: in,
		clock:         clock{time.Now()},
		tree:          newTree(),
		sessions:      map[int64]*session{},
		watches:       newWatchTable(),
		dirtySessions: map[int64]struct{}{},
	}
}

func (l *loop) run(stop <-chan struct{}) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var ready, disconnected []*conn
	l.nextContainerCheck = l.clock.now() + containerInterval
	l.planNextCheck()
	for {
		// Wait for work, unless the last round has left requests.
		timer.Reset(max(0, l.nextCheck-l.clock.now()))
		if len(ready) == 0 {
			select {
			case <-stop:
				return nil
			case <-l.inbox.wake:
			case <-timer.C:
			}
		} else if async.IsClosed(stop) {
			return nil
		}
		ready, disconnected = l.inbox.take(ready, disconnected)
		ready = scheduleDisconnected(ready, disconnected)
		clear(disconnected)
		disconnected = disconnected[:0]
		ready = l.serveRound(ready)
		l.expireIfDue()
		err := l.commit()
		if errors.Is(err, ErrNoRoom) {
			err = l.revertToStore(err)
		}
		if err != nil {
			l.log.Error("zkserver: the store failed; no longer serving", "err", err)
			return fmt.Errorf("zkserver: %w", err)
		}
		l.flush()
	}
}

// scheduleDisconnected adds closed connections to ready. The requests that arrived before they were closed are still served.
func scheduleDisconnected(ready, disconnected []*conn) []*conn {
	for _, c := range disconnected {
		c.disconnected = true
		if c.schedule() { // false if it is already waiting for its turn
			ready = append(ready, c)
		}
	}
	return ready
}

// serveRound serves the connections in turn until no requests are left or the commit is
// large enough. It returns the connections that have more requests.
func (l *loop) serveRound(ready []*conn) []*conn {
	l.served = 0
	for len(ready) > 0 && l.served < batchRequests && l.tree.dirtyBytes < batchBytes {
		kept := ready[:0]
		for _, c := range ready {
			if l.serveTurn(c) {
				kept = append(kept, c)
			}
		}
		clear(ready[len(kept):])
		ready = kept
	}
	return ready
}

// serveTurn serves some requests of a connection. It returns true if there are more.
func (l *loop) serveTurn(c *conn) bool {
	for range turnRequests {
		r, ok := c.next()
		if !ok {
			if c.disconnected {
				l.detach(c)
			}
			return false
		}
		l.served++
		if c.closing {
			continue
		}
		if r.fourLetterWord != "" { // a monitoring command such as "ruok"
			l.stage(c, func(b []byte) []byte { return append(b, l.fourLetterResponse(r.fourLetterWord)...) })
			c.closing = true
			continue
		}
		l.serve(c, r)
		l.stats.record(time.Since(r.at))
		for l.watches.externalBytes > l.cfg.MaxWatchBytes {
			l.dropLargestWatcher()
		}
	}
	return true
}
