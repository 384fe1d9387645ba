// Package moves carries out plans that move replicas, with the requests of Kafka's protocol. It keeps no state of its own: the
// controller knows the running moves, and the configurations show which throttles are set. A command on any host can therefore finish
// what another has begun.
//
// The package uses these words:
//
//   - A move (package controller) takes one partition from the replicas From to the replicas To.
//   - The throttle limits the rate at which new replicas fetch. It consists of a rate on each broker, and a list of throttled
//     replicas ("partition:broker") on each topic. Both exist for two sides: leader and follower.
//   - A note saves a value for a later command, such as one that the operator had set before a move. It is a property in the
//     configuration that all brokers share.
//
// The package is not a public API: it may change in any release.
package moves

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// Cluster sends the requests that moves need, and waits until the brokers show their effect.
type Cluster struct {
	Client *kgo.Client
	// Timeout is how long a step waits for brokers. A whole move may take much longer.
	Timeout time.Duration
}

func (c Cluster) broker(id int32) kmsg.Requestor { return c.Client.Broker(int(id)) }

// controller looks up the current controller for each request, and sends the request there within the timeout. kgo's own
// routing would keep using a controller that has died, if a proxy still accepts connections for it.
type controller struct{ Cluster }

func (c controller) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	resp, err := admin.Brokers(ctx, c.Client)
	if err != nil {
		return nil, err
	}
	if resp.ControllerID < 0 {
		return nil, kerr.NotController
	}
	return c.broker(resp.ControllerID).Request(ctx, req)
}

// RunningMoves returns the moves that the controller has, sorted by partition. Their Bytes are 0.
func (c Cluster) RunningMoves(ctx context.Context) ([]plan.Move, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.TimeoutMillis = c.timeoutMillis()
	resp, err := req.RequestWith(ctx, controller{c})
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot list the moves, which needs a controller of Kafka 2.4 or later, and DESCRIBE on the cluster: %w", err)
	}
	var all []plan.Move
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			all = append(all, plan.Move{
				ID:   plan.ID{Topic: t.Topic, Partition: p.Partition},
				From: lists.Without(p.Replicas, p.AddingReplicas),
				To:   lists.Without(p.Replicas, p.RemovingReplicas),
			})
		}
	}
	slices.SortFunc(all, func(a, b plan.Move) int { return a.Compare(b.ID) })
	return all, nil
}

// timeoutMillis returns Timeout for the field of a request. The limit of an hour keeps it within an int32.
func (c Cluster) timeoutMillis() int32 { return int32(min(c.Timeout, time.Hour).Milliseconds()) }

// permanentError is an error after which retry gives up at once.
type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

// retry repeats a step until it succeeds, is refused for good, or the timeout has passed.
func (c Cluster) retry(ctx context.Context, step func() error) error {
	deadline := time.Now().Add(c.Timeout)
	waits := backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}
	for wait := waits.First; ; wait = waits.Next(wait) {
		err := step()
		if err == nil {
			return nil
		}
		_, permanent := errors.AsType[permanentError](err)
		if permanent || refused(err) || time.Now().After(deadline) {
			return err
		}
		if err := async.Sleep(ctx, wait); err != nil {
			return err
		}
	}
}

// refused reports whether a broker has refused a request, and would do so again.
func refused(err error) bool {
	var known *kerr.Error
	if !errors.As(err, &known) {
		return false
	}
	// kerr does not mark these two errors as retriable, but their causes can be temporary too.
	mayBeTemporary := known.Retriable || known == kerr.BrokerNotAvailable || known == kerr.UnknownServerError
	return !mayBeTemporary
}

// errorOf returns the error of a response with the broker's message.
func errorOf(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err == nil || text.OrEmpty(message) == "" {
		return err
	}
	return fmt.Errorf("%s (%w)", strings.TrimSuffix(*message, "."), err)
}

// awaitBrokers repeats a check until it succeeds for each broker that runs.
func (c Cluster) awaitBrokers(ctx context.Context, check func(id int32) error) error {
	passed := map[int32]bool{}
	return c.retry(ctx, func() error {
		ids, err := c.runningBrokers(ctx)
		if err != nil {
			return err
		}
		for _, id := range ids {
			if !passed[id] {
				if err := check(id); err != nil {
					return err
				}
				passed[id] = true
				progress.Report(ctx, progress.Step{What: "waiting for brokers", Done: len(passed), Total: len(ids)})
			}
		}
		return nil
	})
}

// runningBrokers returns the ids of the brokers that run, sorted.
func (c Cluster) runningBrokers(ctx context.Context) ([]int32, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	resp, err := admin.Brokers(ctx, c.Client)
	if err != nil {
		return nil, err
	}
	if len(resp.Brokers) == 0 { // a broker that has just started knows nothing yet
		return nil, kerr.BrokerNotAvailable
	}
	return admin.BrokerIDs(resp), nil
}
