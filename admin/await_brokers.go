package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// BrokerCheck asks a broker whether it has learnt of a change.
type BrokerCheck struct {
	// Lacks returns what the broker does not show yet, such as "topic orders", or "".
	Lacks func(ctx context.Context, broker kmsg.Requestor) (string, error)
	// Entries estimates how many partitions or other entries a response has. If the responses are large, [AskInTurns] asks
	// only some brokers at a time, to save memory.
	Entries int
}

// UnconfirmedError means that a live broker has not shown a change.
type UnconfirmedError struct {
	Broker int32
	Lacks  string // what the broker does not show; "" if the request failed
	Err    error  // the error of the request, or nil
}

func (e *UnconfirmedError) Error() string {
	switch {
	case e.Lacks != "":
		return fmt.Sprintf("broker %d does not show %s", e.Broker, e.Lacks)
	case errors.Is(e.Err, context.DeadlineExceeded):
		return fmt.Sprintf("broker %d does not respond", e.Broker)
	case e.IsSilent():
		return fmt.Sprintf("broker %d does not respond (%v)", e.Broker, e.Err)
	}
	return fmt.Sprintf("broker %d: %v", e.Broker, e.Err)
}

func (e *UnconfirmedError) Unwrap() error { return e.Err }

// IsSilent reports whether the broker has not responded. A Kafka error code would be a response.
func (e *UnconfirmedError) IsSilent() bool {
	return e.Err != nil && !errors.As(e.Err, new(*kerr.Error))
}

// Ask asks each of the given brokers once, with a short timeout. It returns an error for each broker that does not show the
// change.
func (c BrokerCheck) Ask(ctx context.Context, client *kgo.Client, ids []int32) []*UnconfirmedError {
	return c.ask(ctx, client, ids, brokerPatience)
}

func (c BrokerCheck) ask(ctx context.Context, client *kgo.Client, ids []int32, patience time.Duration) (unconfirmed []*UnconfirmedError) {
	lacks, errs := AskInTurns(ctx, "asking the brokers", ids, func(int32) int { return c.Entries }, func(id int32) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		return c.Lacks(ctx, client.Broker(int(id)))
	})
	for i, id := range ids {
		if lacks[i] != "" || errs[i] != nil {
			unconfirmed = append(unconfirmed, &UnconfirmedError{Broker: id, Lacks: lacks[i], Err: errs[i]})
		}
	}
	return unconfirmed
}

// Await waits until every live broker shows the change, or ctx ends. It also waits for a broker that does not respond, until
// that broker has left the cluster. A broker that has left cannot miss the change, because it reads all metadata again before it
// rejoins.
//
// ids are the brokers that were alive recently. Await begins with them, and then learns of brokers that join or leave. It never
// asks those in skipped. The error is an [*UnconfirmedError], unless ctx is cancelled.
func (c BrokerCheck) Await(ctx context.Context, client *kgo.Client, ids, skipped []int32) error {
	const firstPause, longestPause = 10 * time.Millisecond, 250 * time.Millisecond
	w := brokerWait{check: c, client: client, live: ids, skipped: skipped, confirmed: map[int32]bool{}, patience: brokerPatience}
	var last *UnconfirmedError
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		unconfirmed := w.round(ctx)
		if unconfirmed == nil {
			return nil
		}
		if IsDenial(unconfirmed) { // the ACLs refuse the check, so waiting would not help
			return unconfirmed
		}
		// A round that ctx has interrupted says nothing about a broker, so its error counts only if there is no earlier one.
		if last == nil || ctx.Err() == nil {
			last = unconfirmed
		}
		if err := async.Sleep(ctx, pause); err != nil {
			break
		}
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err()
	}
	return last
}

// brokerWait is the state of [BrokerCheck.Await].
type brokerWait struct {
	check     BrokerCheck
	client    *kgo.Client
	live      []int32
	skipped   []int32
	confirmed map[int32]bool // the brokers that have shown the change
	patience  time.Duration  // the timeout of a request; it grows after a timeout, because the broker may only be slow
}

// round asks the live brokers that have not shown the change yet. It returns the first that still does not, or nil.
func (w *brokerWait) round(ctx context.Context) *UnconfirmedError {
	failed := map[int32]*UnconfirmedError{}
	for {
		unasked := lists.Filter(lists.Without(w.live, w.skipped), func(id int32) bool { return !w.confirmed[id] && failed[id] == nil })
		if len(unasked) == 0 {
			break
		}
		for _, e := range w.check.ask(ctx, w.client, unasked, w.patience) {
			failed[e.Broker] = e
		}
		for _, id := range unasked {
			w.confirmed[id] = failed[id] == nil
		}
		w.updateLive(ctx) // the loop repeats only if this finds new brokers
	}
	for _, id := range w.live { // the failure of a broker that has left the cluster does not count
		if failed[id] == nil {
			continue
		}
		if errors.Is(failed[id], context.DeadlineExceeded) {
			w.patience += brokerPatience
		}
		return failed[id]
	}
	return nil
}

// updateLive updates the list of live brokers. It asks a broker that has shown the change, because the client itself might
// choose one that does not respond.
func (w *brokerWait) updateLive(ctx context.Context) {
	i := slices.IndexFunc(w.live, func(id int32) bool { return w.confirmed[id] })
	if i < 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, w.patience)
	defer cancel()
	metadata, err := Brokers(ctx, w.client.Broker(int(w.live[i])))
	if err == nil && len(metadata.Brokers) > 0 {
		w.live = BrokerIDs(metadata)
	}
}
