package moves

import (
	"context"
	"fmt"
	"strconv"

	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/config/internaltopic"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// This file raises min.insync.replicas of internal topics after their moves. The command that starts the moves may exit before they
// end. So it saves the changes as notes, and the command that sees the moves end carries them out.

// saveRaises writes the notes for the changes of a plan. It returns their names.
func (k MinISRKeeper) saveRaises(ctx context.Context, changes []plan.MinISRChange) (names []string, err error) {
	for _, change := range changes {
		var current MinISR
		err := k.cluster.retry(ctx, func() (err error) {
			current, err = k.readAgreed(ctx, change.Topic)
			return err
		})
		if err != nil {
			return nil, err
		}
		n := minISRNote{kind: plannedMinISR, topic: change.Topic, during: current.own(), after: strconv.Itoa(change.To)}
		names = append(names, n.name())
	}
	return names, k.cluster.retry(ctx, func() error { return k.cluster.setSharedProperties(ctx, names, "true") })
}

// RaiseOutcome says what has become of a planned change of min.insync.replicas.
type RaiseOutcome struct {
	Topic string
	To    int
	Done  bool // otherwise the topic lacks the planned replicas, and the change is dropped
}

// FinishRaises carries out the changes that [Mover.Start] has saved, and reports each one. It skips topics that are still moving.
// A value that somebody has set meanwhile stays. After an error, the next call continues.
func (k MinISRKeeper) FinishRaises(ctx context.Context, report func(RaiseOutcome)) error {
	return k.lockAndSettleNotes(ctx, plannedMinISR, func(n minISRNote) error {
		to, _ := strconv.Atoi(n.after) // a malformed note raises nothing
		current, err := k.readAgreed(ctx, n.topic)
		if err != nil || current.own() != n.during {
			return err
		}
		return k.raise(ctx, plan.MinISRChange{Topic: n.topic, To: to}, report)
	})
}

// Raise is FinishRaises for a change that [Mover.Start] could not save.
func (k MinISRKeeper) Raise(ctx context.Context, change plan.MinISRChange, report func(RaiseOutcome)) error {
	return k.cluster.retry(ctx, func() error { return k.raise(ctx, change, report) })
}

// raise makes one attempt at a change. It never lowers the setting.
func (k MinISRKeeper) raise(ctx context.Context, change plan.MinISRChange, report func(RaiseOutcome)) error {
	current, err := k.readAgreed(ctx, change.Topic)
	if err != nil || !current.exists() || current.Value >= change.To {
		return err
	}
	done, err := k.raiseIfReplicated(ctx, change.Topic, change.To)
	if err != nil {
		return fmt.Errorf("cannot raise %s of topic %s to %d: %w", minISRName, change.Topic, change.To, err)
	}
	report(RaiseOutcome{Topic: change.Topic, To: change.To, Done: done})
	return nil
}

// DropRaises deletes the changes that [Mover.Start] has saved, and reports their topics. It skips topics that are still moving.
func (k MinISRKeeper) DropRaises(ctx context.Context, report func(topic string)) error {
	return k.lockAndSettleNotes(ctx, plannedMinISR, func(n minISRNote) error {
		report(n.topic)
		return nil
	})
}

// raiseIfReplicated sets min.insync.replicas of a topic, unless a partition lacks a safe number of replicas. It fails if a
// partition has fewer replicas in sync than the new value requires.
func (k MinISRKeeper) raiseIfReplicated(ctx context.Context, topic string, to int) (done bool, err error) {
	s, err := k.cluster.metadata(ctx, controller{k.cluster}, topic)
	if err != nil {
		return false, err
	}
	if s.Incomplete != nil {
		return false, s.Incomplete
	}
	for _, p := range s.Partitions {
		if len(p.Replicas) < internaltopic.SafeReplicas {
			return false, nil
		}
	}
	for _, p := range s.Partitions {
		if len(p.ISR) < to {
			return false, fmt.Errorf("partition %s has only %s in sync, and would refuse writes", p.ID, text.Count(len(p.ISR), "replica"))
		}
	}
	return true, k.set(ctx, topic, strconv.Itoa(to))
}
