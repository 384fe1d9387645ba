package records

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Worker reads topics as a member of a share group, and accepts exactly the records that it has handled.
//
// A fetched record is locked for this worker, and leaves it in one of four ways:
//
//   - Accepted: Handle has succeeded.
//   - Released: Handle has failed. The delivery counts towards the record's delivery limit.
//   - Expired: the lock has run out. That delivery counts too.
//   - Given back: the worker has closed its session without handling the record. Gracchus does not count that delivery.
//
// So that no lock expires, the worker never fetches ahead, unlike kgo. It asks one broker at a time, and for no more records than
// it will soon handle.
//
// One goroutine sends the heartbeats (shareMember.run), and another repeats rounds (Worker.work). A round fetches once from each
// leader of the assigned partitions. It handles and acknowledges one leader's records before it asks the next leader.
type Worker struct {
	Reader *Reader // has the client, and decodes the batches
	Group  string
	Topics []string
	// Handle handles one record. An error ends the worker, and releases the record as failed. EPIPE is an exception: it means
	// that the next command in a pipeline has ended, so the record is given back without counting as failed. While Handle
	// blocks, the worker renews the locks of its records. If the context ends meanwhile, Run waits only briefly for Handle.
	Handle func(*kgo.Record) error
	// Unacknowledged gets the number of handled records whose acknowledgement has failed.
	Unacknowledged func(records int, err error)

	Max int64 // records to handle; 0 means any number
	// IdleTimeout ends the worker after this time without a record; 0 means never. A worker with 0 runs until it is stopped, and so
	// also retries temporary errors without limit. Any other worker gives up when such errors have lasted for Timeout.
	IdleTimeout time.Duration
	Timeout     time.Duration // of each request, and for a series of temporary errors

	// lingerCtx outlives the context of Run by a few seconds, so that records can still be acknowledged or given back.
	lingerCtx          context.Context
	member             *shareMember
	sessions           map[int32]*shareSession    // by broker
	names              map[[16]byte]string        // the names of the topics, by id
	partitionsByLeader map[int32][]sharePartition // the assigned partitions
	leadersFoundAt     time.Time                  // zero after an error, so that the next round looks the leaders up again
	fetchSize          int64                      // how many records the next fetch asks for
	handledTotal       int64                      // the number of handled records, as of the last acknowledgement
	handledAt          time.Time                  // when the worker last handled records
}

// Run works until the context ends, until Max or IdleTimeout say so, or until an error.
func (w *Worker) Run(ctx context.Context) error {
	var abort context.CancelFunc
	w.lingerCtx, abort = admin.Linger(ctx)
	defer abort()
	w.member = newShareMember(w.Reader.Client, w.Group, lists.Distinct(w.Topics))
	w.sessions = map[int32]*shareSession{}
	w.fetchSize = 1
	// If either the heartbeats or the work end, they stop the other.
	running, stop := context.WithCancelCause(ctx)
	var heartbeats sync.WaitGroup
	heartbeats.Go(func() {
		err := w.member.run(running)
		stop(err)
	})
	err := w.work(running)
	stop(nil)
	heartbeats.Wait()
	leaving, cancel := context.WithTimeout(w.lingerCtx, min(w.Timeout, admin.LastRequests))
	defer cancel()
	w.member.leave(leaving)
	for _, s := range w.sessions {
		s.close(leaving)
	}
	return err
}

func (w *Worker) work(ctx context.Context) error {
	succeededAt := time.Now()
	for {
		assigned, reassignedAt, assignmentErr := w.member.assignment() // an error means that assigned may be outdated or incomplete
		roundErr := w.round(ctx, assigned, reassignedAt)
		switch {
		case endsWorker(roundErr):
			return roundErr
		case w.hasHandledMax():
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case roundErr != nil:
			// The error is temporary. Look up the leaders again, after a pause.
			w.leadersFoundAt = time.Time{}
			w.Reader.warnOfStorageError(roundErr)
			_ = async.Sleep(ctx, retryAfter) // the next round sees the end of ctx
		case len(assigned) == 0:
			// A new member sends a heartbeat every eagerInterval. Look more often than that for its first assignment.
			_ = async.Sleep(ctx, eagerInterval/4)
		}
		if w.IdleTimeout <= 0 {
			continue // neither idleness nor lasting errors end this worker
		}
		drained, temporaryErr := w.checkDrained(ctx, roundErr, assignmentErr, reassignedAt)
		if drained {
			return nil
		}
		if temporaryErr == nil {
			succeededAt = time.Now()
			continue
		}
		madeProgressLately := time.Since(succeededAt) <= w.Timeout || time.Since(w.handledAt) <= w.Timeout
		if !madeProgressLately {
			return temporaryErr
		}
	}
}

// checkDrained reports, after a round, whether the worker has got no record for w.IdleTimeout, and is certain that none is left. An
// error says why it cannot be certain.
func (w *Worker) checkDrained(ctx context.Context, roundErr, assignmentErr error, reassignedAt time.Time) (bool, error) {
	if roundErr != nil {
		return false, roundErr
	}
	if assignmentErr != nil { // with an outdated or incomplete assignment, empty fetches do not prove that no record is left
		return false, assignmentErr
	}
	// A record or a new assignment restarts the time.
	if time.Since(w.handledAt) <= w.IdleTimeout || time.Since(reassignedAt) <= w.IdleTimeout {
		return false, nil
	}
	// Fetches are also empty while the next records are only in tiered storage. checkRemote returns an error then.
	if err := w.checkRemote(ctx); err != nil {
		w.Reader.warnOfStorageError(err)
		return false, err
	}
	return true, nil
}

// endsWorker reports whether err is an error that another round cannot mend.
func endsWorker(err error) bool { return err != nil && !isTemporary(err) && !isSessionError(err) }

func (w *Worker) hasHandledMax() bool { return w.Max > 0 && w.handledTotal >= w.Max }

// isSessionError reports whether an error goes away with a new session or a new leader.
func isSessionError(err error) bool {
	if errors.As(err, new(*deliveryError)) { // it comes from Handle, whatever Kafka error it wraps
		return false
	}
	return errors.Is(err, kerr.ShareSessionNotFound) || errors.Is(err, kerr.InvalidShareSessionEpoch) ||
		errors.Is(err, kerr.ShareSessionLimitReached) || errors.Is(err, kerr.FencedStateEpoch)
}
