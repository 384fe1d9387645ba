package replica

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

// This file handles OFFSET_MOVED_TO_TIERED_STORAGE: the leader's disk no longer has a follower's next record. The
// follower takes the leader epochs and the producers' state from a remote segment, and continues at its end.
//
// This "remote start" is slow, so each attempt runs in a goroutine of its own. The fetcher leaves the partition out of its fetches
// meanwhile, and polls for the result.

const (
	maxRemoteStarts       = 8                     // attempts that run at a time in the whole broker
	remoteStartTimeout    = time.Minute           // for one attempt
	remoteStartPoll       = 50 * time.Millisecond // how often an idle fetcher looks for the result
	maxRemoteStartBackoff = 5 * time.Second
	remoteStartWarnEvery  = 60 // one in this many failures of a partition is logged as a warning
)

// remoteStartAttempt is an attempt that is under way.
type remoteStartAttempt struct {
	cancel context.CancelFunc
	result chan error // has room for the result
}

// beginRemoteStart begins an attempt in another goroutine, so that the fetcher's other partitions do not wait.
func (f *fetcher) beginRemoteStart(ctx context.Context, fp *fetchedPartition) {
	ctx, cancel := context.WithCancel(ctx)
	attempt := &remoteStartAttempt{cancel, make(chan error, 1)}
	fp.remoteStart = attempt
	f.leaveOut(fp)
	f.delays.add(fp, time.Now().Add(remoteStartPoll))
	f.pool.tasks.Go(func(context.Context) { attempt.result <- f.pool.remoteStarter.run(ctx, fp.partition, fp.role) })
}

// pollRemoteStart looks for the result of a partition's attempt, and returns how much longer the partition must stay out of the
// fetches. That is 0 after a success, and a back-off after a failure.
func (f *fetcher) pollRemoteStart(fp *fetchedPartition) time.Duration {
	var err error
	select {
	case err = <-fp.remoteStart.result:
	default:
		return remoteStartPoll
	}
	fp.remoteStart.cancel()
	fp.remoteStart = nil
	if err == nil || errors.Is(err, errNotFollowing) { // errNotFollowing is no failure: the partition has another role by now
		fp.remoteStartFailures = 0
		return 0
	}
	level := slog.LevelDebug
	if fp.remoteStartFailures%remoteStartWarnEvery == 0 {
		level = slog.LevelWarn
	}
	fp.remoteStartFailures++
	fp.partition.replicator.failing.Store(true)
	f.logger.Log(context.Background(), level, "cannot continue a replica after the records in remote storage; it will be tried again",
		"partition", fp.partition.tp.String(), "err", err)
	return backoff.Policy{First: firstBackoff, Max: maxRemoteStartBackoff}.After(fp.remoteStartFailures)
}
