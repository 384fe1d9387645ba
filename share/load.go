package share

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share/state"
)

// This file loads the stored state of a share-partition from the share coordinator.

// sameStateEpoch makes Store.Replace keep the state epoch. Only the group coordinator assigns new state epochs.
const sameStateEpoch = -1

// summaryWait is how long loadIfStarted waits for the share coordinator.
const summaryWait = time.Second

// searchTimeout limits a search by time, which may need tiered storage.
const searchTimeout = 20 * time.Second

var errNoSummary = errors.New("the share coordinator does not respond")

// loadIfStarted begins to load a share-partition although no member has a share session for it. If the group has no start offset
// there yet, it loads nothing and returns nil: a load would store a start offset, which only a member's first fetch should cause.
func (m *Manager) loadIfStarted(ctx context.Context, key state.Key) (*partition, error) {
	started, err := hasStartOffset(ctx, m.cfg.Store, key)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", errNoSummary, err)
	case !started:
		return nil, nil
	}
	// Attach as a share session would, which begins the load. The share-partition stays open for some minutes after the detach.
	p, err := m.attach(key.Group, PartitionID{key.TopicID, key.Partition})
	if err == nil {
		p.detach()
	}
	return p, err
}

func hasStartOffset(ctx context.Context, store Store, key state.Key) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, summaryWait)
	defer cancel()
	var start int64 // read it only after a success: if ctx has ended first, the callback may still set it
	err := await(ctx, func(done func(error)) {
		store.ReadSummary(key, func(s state.Summary, err error) {
			start = s.StartOffset
			done(err)
		})
	})
	if err != nil {
		return false, err
	}
	return start != state.NoOffset, nil
}

// loaded is the result of a load.
type loaded struct {
	stored      state.State
	leaderEpoch int32       // with which the state was read
	gaps        record.Gaps // of the log, from the start offset on
}

// load returns the stored state of the share-partition that s describes.
func (s *source) load(ctx context.Context) (loaded, error) {
	for {
		leaderEpoch, _ := s.leadership.Partition().Leads()
		stored, again, err := s.loadOnce(ctx, leaderEpoch)
		if err != nil {
			return loaded{}, err
		}
		if !again {
			return s.archiveLostJobs(ctx, loaded{stored: stored, leaderEpoch: leaderEpoch})
		}
	}
}

// loadOnce reads the stored state. It stores a new start offset if the state has none, or if the state reaches past the
// end of the log. In both cases again is true, and the caller must read the state again.
func (s *source) loadOnce(ctx context.Context, leaderEpoch int32) (stored state.State, again bool, err error) {
	log, err := s.leadership.Log() // a success also proves that leaderEpoch was read during this leadership
	if err != nil {
		return stored, false, err
	}
	stored, err = s.readState(ctx, leaderEpoch)
	if err == nil && s.cfg.CheckHold != nil {
		err = s.cfg.CheckHold(ctx, s.name.Topic) // after a restore from a backup, a topic's records may be withheld from groups
	}
	if err != nil {
		return state.State{}, false, err
	}
	logEnd := log.EndOffset()
	if stored.StartOffset == state.NoOffset {
		// Read the state again afterwards, because an earlier attempt may have stored another offset.
		return stored, true, s.storeFirstOffset(ctx, stored.StateEpoch, leaderEpoch)
	}
	again, err = s.resetIfPastLogEnd(ctx, stored, logEnd)
	return stored, again, err
}

func (s *source) readState(ctx context.Context, leaderEpoch int32) (state.State, error) {
	var stored state.State // read it only after a success: if ctx has ended first, the callback may still set it
	err := await(ctx, func(done func(error)) {
		s.cfg.Store.Read(s.key, leaderEpoch, func(response state.State, err error) {
			stored = response
			done(err)
		})
	})
	if err != nil {
		return state.State{}, err
	}
	return stored, nil
}

// resetIfPastLogEnd replaces the stored state by an empty one if it has offsets beyond the end of the log.
func (s *source) resetIfPastLogEnd(ctx context.Context, stored state.State, logEnd int64) (isPastEnd bool, err error) {
	end := stored.StartOffset // becomes the offset after the last one that the state knows
	for b := range stored.All() {
		end = b.Last + 1
	}
	// Check the leadership again. If it has ended, logEnd may be that of a truncated follower, and must not cause a reset.
	log, err := s.leadership.Log()
	if err != nil {
		return false, err
	}
	if end <= logEnd { // the usual case: the state fits the log
		return false, nil
	}
	if err := s.leadership.Partition().CheckPastEnd(log, end); err != nil {
		return false, err
	}
	// The log has lost records, and has no gap in their place, as after a restore to new disks. New records will reuse their offsets,
	// and the old state could mark them as done. So reset the state.
	start := min(stored.StartOffset, logEnd)
	s.warn("the state of a share-partition is past the end of its log, so the group goes back",
		"state_end", end, "log_end", logEnd, "start_offset", start)
	return true, await(ctx, func(done func(error)) { s.cfg.Store.Replace(s.key, sameStateEpoch, start, done) })
}

// storeFirstOffset stores the offset at which the group begins. If that were left to the first acknowledgement, a later leader could
// choose a later offset, and skip the records in between.
func (s *source) storeFirstOffset(ctx context.Context, stateEpoch, leaderEpoch int32) error {
	start, err := firstOffset(ctx, s.leadership.Partition(), s.rules())
	if err != nil {
		return err
	}
	return s.write(ctx, state.Update{StateEpoch: stateEpoch, LeaderEpoch: leaderEpoch, StartOffset: start})
}

func (s *source) write(ctx context.Context, u state.Update) error {
	return await(ctx, func(done func(error)) {
		s.cfg.Store.Write(s.key, u, func(_ bool, err error) { done(err) })
	})
}

// firstOffset returns the offset at which a group begins, according to share.auto.offset.reset.
func firstOffset(ctx context.Context, p *replica.Partition, rules *groupconfig.Queue) (int64, error) {
	req := replica.ListOffsetsRequest{
		Timestamp:          replica.Latest,
		CurrentLeaderEpoch: replica.NoEpoch,
		Client:             true,
		ReadCommitted:      rules.ReadCommitted,
	}
	if rules.OffsetReset.Earliest {
		req.Timestamp = replica.Earliest
	}
	edge, err := p.ListOffsets(req) // the start of the log for earliest, and otherwise its end
	if err != nil {
		return edge.Offset, err
	}
	if !rules.OffsetReset.ByDuration {
		return edge.Offset, nil
	}
	// by_duration searches by time. If no record is new enough, the group begins at the end of the log. That end was read before the
	// search, so that a record that arrives during the search is not skipped.
	req.Timestamp = max(0, time.Now().UnixMilli()-rules.OffsetReset.Duration.Milliseconds())
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	found, err := p.SearchOffsets(ctx, req)
	if found.Offset < 0 {
		found = edge
	}
	return found.Offset, err
}

// await starts an asynchronous call, and waits for its result.
func await(ctx context.Context, start func(done func(error))) error {
	result := make(chan error, 1)
	start(func(err error) { result <- err })
	return async.Result(ctx, result)
}
