package replica

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// An election guesses a gap that is large enough for any partition. But some programs take time or memory for each offset. So the
// leader narrows the guess down to what this partition is likely to have lost.

// unsyncedPeriod is how long records may stay unsynced. Linux writes them after about 30 seconds.
const unsyncedPeriod = time.Minute

// guesser narrows the gaps of one round of elections. It reads the bounds of each broker once.
type guesser struct {
	shared *shared
	bounds map[int32]*replicastatus.OffsetBounds // nil for a broker that stores none
}

func (s *shared) newGuesser() guesser {
	return guesser{shared: s, bounds: map[int32]*replicastatus.OffsetBounds{}}
}

// narrowGuesses narrows the gaps of the elections. A gap that is appended later is narrowed then.
func (s *shared) narrowGuesses(ctx context.Context, accepted []acceptance) (err error) {
	guesser := s.newGuesser()
	for i, a := range accepted {
		if a.remedy == appendLater {
			continue
		}
		if accepted[i].gap, err = guesser.narrow(ctx, a.gap, a.role); err != nil {
			return err
		}
	}
	return nil
}

// narrow returns the gap to append. r has this broker's log, which need not be the leader's.
func (g guesser) narrow(ctx context.Context, gap election.Gap, r *role) (election.Gap, error) {
	if !gap.IsGuess {
		return gap, nil
	}
	bound, err := g.boundOf(ctx, r.log.Partition().Topic, r.replicas)
	if err != nil {
		return gap, err
	}
	return gap.Narrow(unseenTraffic(r.log, gap.Cause), bound), nil
}

// boundOf returns the highest bound that the brokers have for a topic. It is replicastatus.NoLimit if one of them stores none.
func (g guesser) boundOf(ctx context.Context, topic string, brokers []int32) (bound int64, err error) {
	for _, id := range brokers {
		bounds, isRead := g.bounds[id]
		if !isRead {
			if bounds, err = g.shared.offsetBounds(ctx, id); err != nil {
				return 0, err
			}
			g.bounds[id] = bounds
		}
		if bounds == nil {
			return replicastatus.NoLimit, nil
		}
		bound = max(bound, bounds.Of(topic))
	}
	return bound, nil
}

// unseenTraffic estimates how many offsets the partition has got after the last record of this log. It is election.UnknownTraffic
// if the log does not show that.
func unseenTraffic(log *commitlog.Log, cause replicastatus.Cause) float64 {
	newest, hasRecords, err := log.NewestTime()
	if err != nil || !hasRecords {
		return election.UnknownTraffic
	}
	period := unsyncedPeriod
	if cause != replicastatus.PowerFailure { // other replicas may have gone on until now
		period = max(period, time.Since(newest))
	}
	traffic, err := log.Traffic(newest, period)
	if err != nil {
		return election.UnknownTraffic
	}
	return traffic
}
