package mirrors

import (
	"context"
	"errors"
	"slices"
	"time"
)

// This file is the first step of a switch. It polls until there are no Obstacles.

// lastingObstacleGrace is how long a switch keeps trying despite obstacles that are marked as lasting. The mark can be wrong for a
// moment while a broker of the source starts.
const lastingObstacleGrace = 7 * time.Second

// AwaitComplete waits until this cluster has all records, settings and offsets of the source, and the source has got no record for
// quietTime. Without a Fence, AwaitComplete changes only what the brokers' regular comparisons would change too. With a Fence, it
// also ends the copy of ACLs and fences the source's topics, as soon as the lag is small.
func (s *Switch) AwaitComplete(ctx context.Context, quietTime, timeout time.Duration) (*Mirror, error) {
	now := time.Now()
	w := &completionWait{
		Switch:      s,
		quiet:       quietTracker{},
		quietTime:   quietTime,
		timeoutAt:   now.Add(timeout),
		graceEndsAt: now.Add(lastingObstacleGrace),
	}
	err := Poll(ctx, w.deadline, func() error { return w.attempt(ctx) })
	return w.latest, err
}

// completionWait is the state of one call of AwaitComplete, which polls the method attempt.
type completionWait struct {
	*Switch
	quiet       quietTracker // since when each partition has got no record at the source
	quietTime   time.Duration
	timeoutAt   time.Time
	graceEndsAt time.Time // each attempt without a lasting obstacle postpones it
	latest      *Mirror   // the description from the last attempt
}

func (w *completionWait) deadline() time.Time {
	if w.graceEndsAt.Before(w.timeoutAt) {
		return w.graceEndsAt
	}
	return w.timeoutAt
}

// attempt compares the clusters, and fences the source's topics if it is time for that. It returns nil if the copy is complete.
func (w *completionWait) attempt(ctx context.Context) error {
	obstacles, err := w.compare(ctx)
	if err != nil {
		return w.keepWaiting(err)
	}
	// Try the fence despite the obstacles. Some of them, such as missing records, go away only once the producers are stopped.
	fenceErr := w.fenceSource(ctx, w.latest)
	if lasting := obstacles.Lasting(); len(lasting) > 0 {
		return lasting // the grace is not renewed, so the polling ends if they stay
	}
	if fenceErr != nil {
		return w.keepWaiting(fenceErr)
	}
	if len(obstacles) > 0 {
		return w.keepWaiting(obstacles)
	}
	return nil
}

// keepWaiting renews the grace, tells the user the reason for the wait, and returns that reason.
func (w *completionWait) keepWaiting(reason error) error {
	w.graceEndsAt = time.Now().Add(lastingObstacleGrace)
	w.waitsFor(reason)
	return reason
}

// compare makes the brokers compare both clusters again, and sets w.latest.
func (w *completionWait) compare(ctx context.Context) (_ Obstacles, err error) {
	askedAt := time.Now()
	w.latest, err = Refresh(ctx, w.Client, w.Mirror)
	if err != nil {
		return nil, err
	}
	w.latest = w.selectTopics(w.latest)
	incomplete := w.latest.completenessObstacles()
	stillWritten := w.quiet.trackNotQuiet(w.latest, askedAt, time.Now(), w.quietTime)
	return append(incomplete, stillWritten...), nil
}

// errAwaitingLastRecords is no failure. It makes Poll try again, and its text tells the user what the switch is waiting for.
var errAwaitingLastRecords = errors.New("the last records from before the fence")

// fenceSource fences the source's topics once the lag is small, so that their producers are stopped only briefly. It returns what
// the switch must wait for. That is nil if the switch has no Fence, or if the topics were already fenced when m was read.
func (s *Switch) fenceSource(ctx context.Context, m *Mirror) error {
	if s.Fence == nil {
		return nil
	}
	toFence := s.Fence.topicsToFence(m)
	if len(toFence) == 0 {
		return nil
	}
	// Do not stop the producers while the switch has an obstacle that stopping them would not remove.
	obstacles := slices.Concat(
		m.NotCompared(),
		m.copyObstacles(),
		m.truncationObstacles(),
		m.DrillObstacles(),
		m.logStartObstacles(),
		m.groupFailures(),
		m.ACLProblems(),
		m.streamsObstacles(),
	)
	tooFarBehind := s.Fence.lag.trackLagging(m, time.Now())
	obstacles = append(obstacles, tooFarBehind...)
	if err := obstacles.Err(); err != nil {
		return err
	}
	if err := s.EndACLs(ctx); err != nil { // the fence may be an ACL, which must not be copied to this cluster
		return err
	}
	if err := s.Fence.set(ctx, toFence); err != nil {
		return err
	}
	return errAwaitingLastRecords // m is older than the fence, so the caller must compare the clusters once more
}
