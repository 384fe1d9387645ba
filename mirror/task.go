package mirror

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

const (
	roundInterval = 5 * time.Second
	roundTimeout  = time.Minute
	// followUpDelay replaces roundInterval after a round that has created partitions. Their records are not copied until the
	// next round has raised their leader epochs above those of the source.
	followUpDelay = 100 * time.Millisecond
)

// task schedules this broker's periodic rounds for one mirror.
//
// An operator's command can request two things:
//   - A refresh is an immediate round that skips nothing.
//   - A restore resets the groups to their copied offsets at the end of a drill.
type task struct {
	cfg             *Config
	logger          *slog.Logger
	wake            chan struct{} // starts the next round early, after the broker's settings have changed
	refreshRequests chan replyChannel
	restoreRequests chan replyChannel
	last            atomic.Pointer[mirrorstatus.Round] // nil before the first round

	// Only the goroutine of the method run, and the round that it waits for, use these fields.
	client *source.Client
	acls   aclSync
	topics topicSync
	groups groupSync
	logged map[string]bool // the problems of the last round

	offsetsTopicDeniedAt time.Time // when the source last refused to describe __consumer_offsets
}

// replyChannel is a request to a task. The task sends one result on it.
type replyChannel chan mirrorstatus.Round

func newTask(cfg *Config, from source.Config, logger *slog.Logger) *task {
	client := &source.Client{Config: from}
	return &task{
		cfg:             cfg,
		logger:          logger,
		wake:            make(chan struct{}, 1),
		client:          client,
		refreshRequests: make(chan replyChannel),
		restoreRequests: make(chan replyChannel),
		acls:            aclSync{cfg: cfg, client: client, logger: logger},
		topics:          topicSync{cfg: cfg, client: client, logger: logger},
		groups:          groupSync{cfg: cfg, client: client},
	}
}

func (t *task) run(ctx context.Context) {
	defer t.client.Close()
	var refreshReply replyChannel // not nil if a refresh has requested the next round
	for ctx.Err() == nil {
		isRefresh := refreshReply != nil
		result, interrupted := t.roundOrRestore(ctx, isRefresh)
		if interrupted {
			continue // repeat the round
		}
		if ctx.Err() != nil {
			return
		}
		t.last.Store(&result.report)
		t.logProblems(&result.report)
		if isRefresh {
			refreshReply <- result.report
		}
		pause := roundInterval
		if result.createdPartitions {
			pause = followUpDelay
		}
		refreshReply = t.awaitNextRound(ctx, pause)
	}
}

// roundOrRestore runs one round. If a request to restore arrives meanwhile, it cancels the round and serves that request instead.
// The end of a drill must not wait for a source that hangs.
func (t *task) roundOrRestore(ctx context.Context, refresh bool) (_ roundResult, interrupted bool) {
	roundCtx, cancelRound := context.WithCancel(ctx)
	defer cancelRound()
	done := make(chan roundResult, 1)
	go func() { done <- t.round(roundCtx, refresh) }()
	select {
	case result := <-done:
		return result, false
	case reply := <-t.restoreRequests:
		cancelRound()
		<-done
		reply <- t.restore(ctx)
		return roundResult{}, true
	}
}

// awaitNextRound waits until the pause is over, or something ends it early. A request to restore is served at once. For a request
// to refresh, it returns the reply channel, and otherwise nil.
func (t *task) awaitNextRound(ctx context.Context, pause time.Duration) (refreshReply replyChannel) {
	select {
	case refreshReply = <-t.refreshRequests:
	case restoreReply := <-t.restoreRequests:
		restoreReply <- t.restore(ctx)
	case <-time.After(pause):
	case <-t.wake:
	case <-ctx.Done():
	}
	return refreshReply
}

// restore sets groups back to their copied offsets at the end of a drill. It does not contact the source.
func (t *task) restore(ctx context.Context) (r mirrorstatus.Round) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	t.groups.applyTopicStates(ctx, &r)
	return r
}

// request sends a request on task.refreshRequests or task.restoreRequests, and waits for the result. The result never comes from a round
// that began before the call. The timeout covers two rounds: the running one, and the requested one.
func request(ctx context.Context, requests chan replyChannel) mirrorstatus.Round {
	ctx, cancel := context.WithTimeout(ctx, 2*roundTimeout)
	defer cancel()
	reply := make(replyChannel, 1)
	select {
	case requests <- reply:
	case <-ctx.Done(): // Receive below then returns the error
	}
	round, err := async.Receive(ctx, reply)
	if err != nil {
		return mirrorstatus.Round{Error: err.Error()}
	}
	return round
}
