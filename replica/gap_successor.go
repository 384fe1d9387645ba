package replica

import (
	"context"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
)

// The most complete log can belong to a replica outside of the ISR, which does not know that it lacks committed records. The controller
// will elect it like any member of the ISR. So an elected replica that declines in favour of this "successor" first tells it where its
// gap must end. The successor stores that end as the limit of a doubt.

// informSuccessors tells the successors about their gaps. It returns the successions that may go on: those whose successor needs no
// gap, or now knows of it.
func (e *elections) informSuccessors(ctx context.Context, successions []succession) []succession {
	limits := map[int32]map[protocol.TopicPartition]int64{}
	ctx, cancel := context.WithTimeout(ctx, leadershipCheckTimeout)
	defer cancel()
	guesser := e.shared.newGuesser()
	for _, s := range successions {
		gap, err := guesser.narrow(ctx, s.gap, s.elected.role)
		if err != nil || !gap.Exists() { // after an error, the next round tries again
			continue
		}
		successor := s.decision.State.Leader
		if limits[successor] == nil {
			limits[successor] = map[protocol.TopicPartition]int64{}
		}
		limits[successor][s.partition.tp] = gap.To
	}
	informed := map[protocol.TopicPartition]bool{}
	for successor, some := range limits {
		done, err := logend.RaiseLimits(ctx, e.peers, peer.Target{Broker: successor, Purpose: peer.ForLeaderCheck}, some)
		if err != nil { // the next round tries again
			e.logger.Debug("cannot tell a replica which offsets it must skip", "err", err)
		}
		maps.Copy(informed, done)
	}
	return slices.DeleteFunc(successions, func(s succession) bool { return s.gap.Exists() && !informed[s.partition.tp] })
}

// RaiseLimits durably records that offsets up to these limits may have been committed. A replica that is elected afterwards
// compares its log with the others, and skips these offsets. The error wraps kerr.KafkaStorageError.
func (r *Replicas) RaiseLimits(limits map[protocol.TopicPartition]int64) error {
	lacking := map[protocol.TopicPartition]int64{}
	for tp, limit := range limits {
		if log, found := r.store.Log(tp); found && log.EndOffset() < limit {
			lacking[tp] = limit
		}
	}
	return r.store.Doubts.RaiseLimits(lacking)
}
