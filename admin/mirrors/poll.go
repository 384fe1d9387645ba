package mirrors

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

var pollWaits = backoff.Policy{First: 50 * time.Millisecond, Max: time.Second}

// Poll calls check until it returns nil or a permanent error, or until the deadline has passed. It returns the last error.
// deadline is a function so that the caller can extend it meanwhile.
func Poll(ctx context.Context, deadline func() time.Time, check func() error) error {
	for failures := 1; ; failures++ {
		err := check()
		if err == nil || isFinal(err) || time.Now().After(deadline()) {
			return err
		}
		if ctxErr := async.Sleep(ctx, pollWaits.After(failures)); ctxErr != nil {
			return err
		}
	}
}

// After returns a fixed deadline for Poll.
func After(d time.Duration) func() time.Time {
	deadline := time.Now().Add(d)
	return func() time.Time { return deadline }
}

func isFinal(err error) bool {
	finalErrors := []error{
		ErrNotFound, ErrUnsupported, kerr.ClusterAuthorizationFailed, kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed,
		kerr.InvalidConfig, kerr.InvalidRequest,
	}
	return slices.ContainsFunc(finalErrors, func(final error) bool { return errors.Is(err, final) })
}

// pollWhileProgress is like Poll, but gives up only after patience has passed without progress. check may return an error of
// the type Obstacles, which lists what it still waits for. Progress means that this list is shorter than ever before.
func pollWhileProgress(ctx context.Context, patience time.Duration, check func() error) error {
	progressed := time.Now()
	fewest := math.MaxInt
	deadline := func() time.Time { return progressed.Add(patience) }
	return Poll(ctx, deadline, func() error {
		err := check()
		if left, ok := errors.AsType[Obstacles](err); ok && len(left) < fewest {
			progressed = time.Now()
			fewest = len(left)
		}
		return err
	})
}
