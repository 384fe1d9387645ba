package moves

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// Mover starts, adopts and cancels moves.
type Mover struct {
	Throttle Throttle
	MinISR   MinISRKeeper
	cluster  Cluster
}

// NewMover returns a Mover for a cluster.
func NewMover(c Cluster) Mover {
	return Mover{Throttle: Throttle{cluster: c}, MinISR: MinISRKeeper{cluster: c}, cluster: c}
}

// Start sets the throttle, unless rate is 0, and gives all moves to the controller, which finishes them even if this program
// exits. If the controller refuses a move, Start cancels the others and removes the throttle. It fails if the partitions
// have moved since the plan was made. Once it has begun to make changes it ignores the end of ctx, so that it leaves no partial plan.
//
// Start also saves p.MinISR for [MinISRKeeper.FinishRaises]. It returns these changes as unsaved if the user lacks the rights for that.
func (v Mover) Start(ctx context.Context, p plan.Plan, rate int64) (unsaved []plan.MinISRChange, err error) {
	if len(p.Moves) == 0 && len(p.MinISR) == 0 {
		return nil, nil
	}
	err = v.cluster.WithLock(ctx, func() error {
		if err := v.checkCurrent(ctx, p.Moves); err != nil {
			return err
		}
		ctx := context.WithoutCancel(ctx)
		noteNames, err := v.MinISR.saveRaises(ctx, p.MinISR)
		if admin.IsDenial(err) {
			unsaved = p.MinISR
		} else if err != nil {
			return fmt.Errorf("%w; no move has begun", err)
		}
		if len(p.Moves) == 0 {
			return nil
		}
		err = v.throttleAndAssign(ctx, p.Moves, rate)
		if err != nil {
			_ = v.cluster.setSharedProperties(ctx, noteNames, "") // if this fails, resume or cancel deletes the notes
		}
		return err
	})
	return unsaved, err
}

// CheckIdle returns an error if partitions are moving.
func (c Cluster) CheckIdle(ctx context.Context) error {
	running, err := c.RunningMoves(ctx)
	if err != nil {
		return err
	}
	return checkNoneRunning(running)
}

func checkNoneRunning(running []plan.Move) error {
	if len(running) > 0 {
		return fmt.Errorf("a plan cannot be made while partitions are moving (%d, such as %s): finish with gracchus cluster resume, "+
			"or go back with gracchus cluster cancel", len(running), running[0].ID)
	}
	return nil
}

// checkCurrent returns an error if partitions are moving, or have moved since the moves were planned.
func (v Mover) checkCurrent(ctx context.Context, moves []plan.Move) error {
	var running []plan.Move
	var s *State
	err := v.cluster.retry(ctx, func() (err error) {
		running, err = v.cluster.RunningMoves(ctx)
		if err != nil {
			return err
		}
		s, err = v.cluster.metadata(ctx, controller{v.cluster})
		return err
	})
	if err != nil {
		return err
	}
	if err := checkNoneRunning(running); err != nil {
		return err
	}
	for _, m := range moves {
		if p := s.partition(m.ID); p != nil && !slices.Equal(p.Replicas, m.From) {
			return fmt.Errorf("partition %s has moved to the brokers %s since the plan was made, so no move has begun: run the command again",
				m.ID, plan.List(p.Replicas))
		}
	}
	return nil
}

// throttleAndAssign makes the changes of Start, and tries to undo them after an error.
func (v Mover) throttleAndAssign(ctx context.Context, moves []plan.Move, rate int64) error {
	// A move that adds no replica has nothing to replicate. It ends at once and cannot be cancelled, so such moves come last.
	var transfers, others []plan.Move
	for _, m := range moves {
		if len(m.Added()) > 0 {
			transfers = append(transfers, m)
		} else if !slices.Equal(m.From, m.To) {
			others = append(others, m)
		}
	}
	if rate > 0 {
		if err := v.Throttle.Set(ctx, transfers, rate); err != nil {
			if _, undoErr := v.Throttle.Remove(ctx); undoErr != nil && !refused(undoErr) {
				return withCancelAdvice(err)
			}
			return fmt.Errorf("%w; no move has begun", err)
		}
	}
	if err := v.MinISR.lower(ctx, transfers); err != nil {
		return v.undoStart(ctx, nil, rate, err)
	}
	for _, some := range [][]plan.Move{transfers, others} {
		if err := v.assign(ctx, some); err != nil {
			return v.undoStart(ctx, slices.Concat(transfers, others), rate, err)
		}
	}
	return nil
}

// undoStart cancels the moves and restores the settings. It returns startErr, with a text that says what is left in the cluster.
func (v Mover) undoStart(ctx context.Context, moves []plan.Move, rate int64, startErr error) error {
	undoErr := v.sendCancellations(ctx, moves)
	if undoErr == nil && rate > 0 {
		_, undoErr = v.Throttle.Remove(ctx)
	}
	if undoErr == nil {
		undoErr = v.MinISR.restore(ctx)
	}
	switch {
	case undoErr == nil:
		return fmt.Errorf("%w; the moves that had not ended are cancelled", startErr)
	case refused(undoErr):
		return fmt.Errorf("%w; the brokers have refused to undo the start, so moves or a throttle may be left: "+
			"gracchus cluster moves shows them", startErr)
	default:
		return withCancelAdvice(startErr)
	}
}

// withCancelAdvice is for an undo that has failed, but may work if the user repeats it.
func withCancelAdvice(startErr error) error {
	return fmt.Errorf("%w; moves or a throttle may be left: run gracchus cluster cancel", startErr)
}

// movesPerRequest keeps a request within the timeout. The controller writes the topic and the state of each partition to ZooKeeper.
const movesPerRequest = 5000

// assign sends moves, which must be sorted, to the controller. It stops at the first error.
func (v Mover) assign(ctx context.Context, moves []plan.Move) error {
	for some := range progress.Chunks(ctx, "sending moves to the controller", moves, movesPerRequest) {
		if err := v.assignAtOnce(ctx, some); err != nil {
			return err
		}
	}
	return nil
}

// assignAtOnce sends moves in one request. A move without To is cancelled.
func (v Mover) assignAtOnce(ctx context.Context, moves []plan.Move) error {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.TimeoutMillis = v.cluster.timeoutMillis()
	for i, m := range moves {
		if i == 0 || moves[i-1].Topic != m.Topic {
			req.Topics = append(req.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: m.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: m.Partition, Replicas: m.To})
	}
	return v.cluster.retry(ctx, func() error {
		resp, err := req.RequestWith(ctx, controller{v.cluster})
		if err == nil {
			err = errorOf(resp.ErrorCode, resp.ErrorMessage)
		}
		if err != nil {
			return fmt.Errorf("cannot change the moves, which needs ALTER on the cluster: %w", err)
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				nothingToCancel := p.ErrorCode == kerr.NoReassignmentInProgress.Code
				deletedMeanwhile := p.ErrorCode == kerr.UnknownTopicOrPartition.Code
				if p.ErrorCode != 0 && !nothingToCancel && !deletedMeanwhile {
					return fmt.Errorf("the controller refuses the move of %s-%d: %w", t.Topic, p.Partition, errorOf(p.ErrorCode, p.ErrorMessage))
				}
			}
		}
		return nil
	})
}
