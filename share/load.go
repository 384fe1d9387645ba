package share

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/share/state"
)

// errNotInitialized has Kafka's code.
var errNotInitialized = apierror.New(kerr.UnknownServerError,
	"The share group has no state for the partition. A member must subscribe to the topic, and get the partition assigned.")

// reload drops the state, and reads it from the share coordinator. If only is not nil, it does so only if
// that is still the queue.
func (p *partition) reload(only *queue.Queue) {
	p.mu.Lock()
	if p.failure() != nil || only != nil && only != p.q {
		p.mu.Unlock()
		return
	}
	if p.sessions == 0 {
		p.closeAndUnlock(errReplaced)
		return
	}
	acks := p.dropQueue()
	l := &loader{p: p, number: p.loads}
	p.mu.Unlock()
	for _, a := range acks {
		a.complete(errReplaced)
	}
	p.m.spawn(l.run)
}

// loader loads the state of a share-partition.
type loader struct {
	p           *partition
	number      int
	leaderEpoch int32
}

// run tries until the state is loaded, or nobody needs it any more.
func (l *loader) run() {
	p := l.p
	for attempt := 0; ; attempt++ {
		began := p.m.now()
		stored, err := l.read(p.m.ctx)
		p.mu.Lock()
		switch {
		case p.loads != l.number:
			p.mu.Unlock()
			return
		case err == nil:
			p.q, p.stateEpoch, p.leaderEpoch = queue.New(stored, p.rules(), p.m.now()), stored.StateEpoch, l.leaderEpoch
			p.confirmed.Note(began, p.m.now(), nil)
			p.resumeForBytes()
			p.proceedAndUnlock()
			return
		case errors.Is(err, state.ErrNotInitialized):
			p.closeAndUnlock(errNotInitialized)
			return
		case state.Stale(err), errors.Is(err, kerr.NotLeaderForPartition), p.sessions == 0:
			p.closeAndUnlock(errReplaced)
			return
		}
		p.mu.Unlock()
		if attempt == warnAtAttempt {
			p.warn("cannot load the state of a share-partition; its members get no records meanwhile", "err", err)
		}
		if !sleep(p.m.ctx, min(retryPause, 50*time.Millisecond<<min(attempt, 5))) {
			return
		}
	}
}

// sameStateEpoch replaces a state without a new state epoch. Those belong to the group coordinator.
const sameStateEpoch = -1

// warnAtAttempt keeps quiet about the failures that are normal just after an election.
const warnAtAttempt = 3

// read returns the stored state. It first stores a start offset if there is none, or if the log has
// lost the records up to it.
func (l *loader) read(ctx context.Context) (state.State, error) {
	p, store := l.p, l.p.m.cfg.Store
	for {
		l.leaderEpoch, _ = p.leadership.Partition().Leads()
		log, err := p.leadership.Log() // afterwards, so that the epoch is one of this leadership
		if err != nil {
			return state.State{}, err
		}
		var result state.State
		if err := await(ctx, func(done func(error)) {
			store.Read(p.key, l.leaderEpoch, func(s state.State, err error) { result = s; done(err) })
		}); err != nil {
			return state.State{}, err
		}
		if check := p.m.cfg.CheckHold; check != nil {
			if err := check(ctx, p.name.Topic); err != nil {
				return state.State{}, err
			}
		}
		stored, logEnd := result, log.EndOffset()
		if stored.StartOffset == state.NoOffset {
			if stored.StartOffset, err = firstOffset(p.leadership.Partition(), p.rules()); err != nil {
				return stored, err
			}
			// A later leader would choose a later offset, and skip the records in between.
			u := state.Update{StateEpoch: stored.StateEpoch, LeaderEpoch: l.leaderEpoch, StartOffset: stored.StartOffset}
			if err := await(ctx, func(done func(error)) { store.Write(p.key, u, done) }); err != nil {
				return stored, err
			}
			continue // an earlier attempt may have stored another offset
		}
		end := stored.StartOffset
		if n := len(stored.Batches); n > 0 {
			end = stored.Batches[n-1].Last + 1
		}
		if _, err := p.leadership.Log(); err != nil || end <= logEnd {
			return stored, err
		}
		// New records will get these offsets, and must not count as done.
		start := min(stored.StartOffset, logEnd)
		p.warn("the state of a share-partition is past the end of its log, so the group goes back", "state_end", end, "log_end", logEnd, "start_offset", start)
		if err := await(ctx, func(done func(error)) { store.Replace(p.key, sameStateEpoch, start, done) }); err != nil {
			return stored, err
		}
	}
}

// firstOffset applies share.auto.offset.reset.
func firstOffset(p *replica.Partition, rules *groupconfig.Queue) (int64, error) {
	req := replica.ListOffsetsRequest{Timestamp: replica.Latest, CurrentLeaderEpoch: replica.NoEpoch, Client: true, ReadCommitted: rules.ReadCommitted}
	if rules.OffsetReset.Earliest {
		req.Timestamp = replica.Earliest
	}
	end, err := p.ListOffsets(req) // before the search, so that a record that arrives meanwhile is not skipped
	if err != nil || !rules.OffsetReset.ByDuration {
		return end.Offset, err
	}
	req.Timestamp = max(0, time.Now().UnixMilli()-rules.OffsetReset.Duration.Milliseconds())
	found, err := p.ListOffsets(req)
	if found.Offset < 0 {
		found = end
	}
	return found.Offset, err
}

// await starts an asynchronous call, and waits for its result.
func await(ctx context.Context, start func(done func(error))) error {
	result := make(chan error, 1)
	start(func(err error) { result <- err })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
