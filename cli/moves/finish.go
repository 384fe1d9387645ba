package moves

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cli/moves/plan"
)

// Adopt returns the work that an earlier command has left, so that the caller can take it over. Adopt itself changes nothing.
//
// running has the moves in progress. throttled has the partitions that the throttle's settings name, even if their moves have ended.
// The controller no longer lists such partitions, but they may still need the election of their preferred leader.
func (v Mover) Adopt(ctx context.Context) (running []plan.Move, throttled []plan.ID, err error) {
	if running, err = v.cluster.RunningMoves(ctx); err != nil {
		return nil, nil, err
	}
	s, err := v.cluster.metadata(ctx, v.cluster.Client)
	if err != nil {
		return nil, nil, err
	}
	throttled, err = v.Throttle.partitions(ctx, s)
	return running, throttled, err
}

// settleTime is how long Confirm gives the brokers to learn that a move has ended. If they do not show the planned replicas
// by then, somebody has changed the move.
const settleTime = 20 * time.Second

// Confirm waits until all brokers know the new replicas of moves that have ended. It returns an error if a broker still
// shows other replicas after settleTime.
func (c Cluster) Confirm(ctx context.Context, moves []plan.Move) error {
	if len(moves) == 0 {
		return nil
	}
	topics := topicsOf(moves)
	c.Timeout = min(c.Timeout, settleTime) // c is a copy, so this applies only to this call
	var differs error                      // set if the broker that was asked last shows other replicas
	err := c.awaitBrokers(ctx, func(id int32) error {
		differs = nil
		s, err := c.metadata(ctx, c.broker(id), topics...)
		if err != nil {
			return err
		}
		for _, m := range moves {
			if p := s.partition(m.ID); p != nil && !slices.Equal(p.Replicas, m.To) {
				differs = fmt.Errorf("partition %s is on the brokers %s and not on %s: somebody has cancelled or changed its move",
					m.ID, plan.List(p.Replicas), plan.List(m.To))
				return differs
			}
		}
		return nil
	})
	if errors.Is(err, context.Canceled) {
		return err
	}
	return differs // other errors are ignored, because a broker may just have died
}

// topicsOf returns the distinct topics of moves, which must be sorted.
func topicsOf(moves []plan.Move) []string {
	topics := make([]string, len(moves))
	for i, m := range moves {
		topics[i] = m.Topic
	}
	return slices.Compact(topics)
}
