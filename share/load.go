package share

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share/state"
)

// sameStateEpoch replaces a state without a new state epoch. Those belong to the group coordinator.
const sameStateEpoch = -1

// load returns the stored state, and the leader epoch with which it was read.
func (s *source) load(ctx context.Context) (stored state.State, leaderEpoch int32, err error) {
	for again := true; again && err == nil; {
		leaderEpoch, _ = s.leadership.Partition().Leads()
		stored, again, err = s.loadOnce(ctx, leaderEpoch)
	}
	return stored, leaderEpoch, err
}

// loadOnce reads the stored state. It stores a start offset if there is none, or if the log has lost the
// records up to it. The state must be read again then.
func (s *source) loadOnce(ctx context.Context, leaderEpoch int32) (stored state.State, again bool, err error) {
	log, err := s.leadership.Log() // after the epoch was read, so that it is one of this leadership
	if err != nil {
		return stored, false, err
	}
	store := s.cfg.Store
	var result state.State // the callback may set it after ctx has ended
	err = await(ctx, func(done func(error)) {
		store.Read(s.key, leaderEpoch, func(read state.State, err error) {
			result = read
			done(err)
		})
	})
	if err == nil && s.cfg.CheckHold != nil {
		err = s.cfg.CheckHold(ctx, s.name.Topic)
	}
	if err != nil {
		return stored, false, err
	}
	stored = result
	logEnd := log.EndOffset()
	if stored.StartOffset == state.NoOffset {
		start, err := firstOffset(s.leadership.Partition(), s.rules())
		if err != nil {
			return stored, false, err
		}
		// A later leader would choose a later offset, and skip the records in between. An earlier attempt
		// may have stored another offset.
		u := state.Update{StateEpoch: stored.StateEpoch, LeaderEpoch: leaderEpoch, StartOffset: start}
		return stored, true, await(ctx, func(done func(error)) {
			store.Write(s.key, u, func(_ bool, err error) { done(err) })
		})
	}
	end := stored.StartOffset
	for b := range stored.All() {
		end = b.Last + 1
	}
	if _, err := s.leadership.Log(); err != nil || end <= logEnd {
		return stored, false, err
	}
	// New records will get these offsets, and must not count as done.
	start := min(stored.StartOffset, logEnd)
	s.warn("the state of a share-partition is past the end of its log, so the group goes back", "state_end", end, "log_end", logEnd, "start_offset", start)
	return stored, true, await(ctx, func(done func(error)) { store.Replace(s.key, sameStateEpoch, start, done) })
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
	return async.Result(ctx, result)
}
