package apply

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// mutate sends a request that creates topics or partitions. It repeats the request for the topics that the controller has
// deferred, because of the quota controller_mutation_rate or because a topic of that name is still being deleted.
// The throttle time does not count against --timeout.
func (r *run) mutate(
	ctx context.Context, names []string, validateOnly bool, send func(context.Context, []string) (admin.Mutation, error),
) error {
	const shortestPause = 100 * time.Millisecond
	deadline := time.Now().Add(r.timeout)
	for {
		var m admin.Mutation
		err := r.call(ctx, func(ctx context.Context) (err error) {
			m, err = send(ctx, names)
			return err
		})
		if err != nil {
			return err
		}
		deferred, err := r.deferredTopics(names, m, validateOnly)
		if err != nil {
			return r.Explain(err)
		}
		// Wait out the throttle time here. Otherwise the client would delay the next request, which could then time out.
		if err := r.awaitQuota(ctx, m.Throttle); err != nil {
			return err
		}
		switch {
		case len(deferred) == 0:
			return nil
		case m.Throttle > 0 || len(deferred) < len(names): // a throttled request or some progress starts the timeout again
			deadline = time.Now().Add(r.timeout)
		case time.Now().After(deadline):
			return exit.With(exit.Failed, m.Errs[deferred[0]])
		}
		if err := async.Sleep(ctx, shortestPause); err != nil {
			return err
		}
		names = deferred
	}
}

// deferredTopics returns the topics that must be sent again, or the error of the first topic that has failed for good. A topic that
// fails after a deferred one is sent again too, because its error may be a mere consequence.
func (r *run) deferredTopics(names []string, m admin.Mutation, validateOnly bool) (deferred []string, _ error) {
	for _, name := range names {
		err := m.Errs[name]
		switch {
		case err == nil:
		case validateOnly && r.isByOldRule(name, err):
		case errors.Is(err, kerr.RequestTimedOut) && !validateOnly:
			// The partitions exist, but have no leaders yet. The run waits for the brokers later, and reports a lasting problem there.
		case errors.Is(err, kerr.ThrottlingQuotaExceeded), errors.Is(err, explain.ErrBeingDeleted):
			deferred = append(deferred, name)
		case errors.Is(err, kerr.TopicAlreadyExists):
			// A retry, another run or an application has created it. At its end, the run compares the cluster with the file
			// again, which shows whether the topic is as wanted.
			r.raced = append(r.raced, name)
		case len(deferred) > 0: // it has failed after a deferred topic
			deferred = append(deferred, name)
		default:
			return nil, err
		}
	}
	return deferred, nil
}

// awaitQuota waits as long as the controller has asked.
func (r *run) awaitQuota(ctx context.Context, throttle time.Duration) error {
	if throttle <= 0 {
		return nil
	}
	if !r.toldOfQuota {
		fmt.Fprintf(r.notes, "Waiting for this user's quota controller_mutation_rate, at first for %v.\n", throttle)
		r.toldOfQuota = true
	}
	for end := time.Now().Add(throttle); time.Now().Before(end); {
		progress.Report(ctx, progress.Step{What: fmt.Sprintf("waiting for controller_mutation_rate: %v", time.Until(end).Round(time.Second))})
		if err := async.Sleep(ctx, min(time.Until(end), time.Second)); err != nil {
			return err
		}
	}
	return nil
}
