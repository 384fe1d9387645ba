package moves

import (
	"context"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// This file removes the throttle of moves. The operator's own values come back from two sources:
//
//   - A list usually still has the operator's entries. Those of moves stand between two marker entries, and splitList cuts them out.
//   - A rate was overwritten, and so was a list that became too long. A note has the old value.

// Remove restores the throttles that the operator had set before the moves. A broker's rate can be changed only while the
// broker runs, so Remove returns the stopped brokers, which keep the rate of the moves until a later call.
func (t Throttle) Remove(ctx context.Context) (stillThrottled []int32, err error) {
	err = t.cluster.retry(ctx, func() error {
		s, err := t.cluster.metadata(ctx, t.cluster.Client)
		if err != nil {
			return err
		}
		storedNotes, err := t.readNotes(ctx, t.cluster.Client)
		if err != nil {
			stillThrottled = []int32{} // drops the result of an earlier attempt
			return err
		}
		stillThrottled = lists.Without(storedNotes.brokers(), s.ids()) // s lists only the running brokers
		if len(storedNotes) == 0 {
			return nil // Set writes its notes first, so no list has been changed either
		}
		currentLists, err := t.readReplicaLists(ctx, s.Topics())
		if err != nil {
			return err
		}
		change := planRestore(s, currentLists, storedNotes)
		if err := t.setListsAndRates(ctx, change); err != nil {
			return err
		}
		return t.deleteNotes(ctx, change.notes)
	})
	return stillThrottled, err
}

// planRestore returns the change that restores the operator's values of topics and of running brokers.
func planRestore(s *State, currentLists map[string]configs, storedNotes notes) *throttleChange {
	change := newThrottleChange()
	set := func(changes map[string]edits, resource, name, value string) {
		if changes[resource] == nil {
			changes[resource] = edits{}
		}
		changes[resource][name] = value // "" deletes a setting that the operator had not set
	}
	for topic, values := range currentLists {
		for name, value := range values {
			if operatorsList, _, wasChangedByMoves := splitList(text.OrEmpty(value.Value)); wasChangedByMoves {
				set(change.lists, topic, name, operatorsList)
			}
		}
	}
	// The notes come second, so a note wins if a list has markers too.
	for _, n := range storedNotes {
		id, isBroker := n.broker()
		switch {
		case !isBroker:
			set(change.lists, n.resource, listName(n.side), n.before)
		case s.Broker(id) != nil:
			set(change.rates, n.resource, rateName(n.side), n.before)
		default:
			continue // the broker is down, so its note must stay
		}
		change.notes = append(change.notes, n)
	}
	return change
}

// RemoveIfIdle is Remove for a caller whose moves have ended. If another command has started moves meanwhile, the throttle
// stays for those moves.
func (t Throttle) RemoveIfIdle(ctx context.Context) (stillThrottled []int32, otherMovesRun bool, err error) {
	if brokers, err := t.Brokers(ctx); err == nil && len(brokers) == 0 {
		return []int32{}, false, nil // nothing is throttled, so the lock is not needed
	}
	err = t.cluster.WithLock(ctx, func() error {
		err := t.cluster.retry(ctx, func() error {
			running, err := t.cluster.RunningMoves(ctx)
			otherMovesRun = len(running) > 0
			return err
		})
		stillThrottled = []int32{}
		if err == nil && !otherMovesRun {
			stillThrottled, err = t.Remove(ctx)
		}
		return err
	})
	return stillThrottled, otherMovesRun, err
}

// Brokers returns the brokers that have the throttle of a move.
func (t Throttle) Brokers(ctx context.Context) ([]int32, error) {
	storedNotes, err := t.readNotes(ctx, t.cluster.Client)
	return storedNotes.brokers(), err
}

// partitions returns the partitions that moves have added to the throttled lists of topics. These moves may have ended.
func (t Throttle) partitions(ctx context.Context, s *State) (ids []plan.ID, err error) {
	brokers, err := t.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	if len(brokers) == 0 { // no move is throttled
		return nil, nil
	}
	currentLists, err := t.readReplicaLists(ctx, s.Topics())
	for topic, values := range currentLists {
		_, entriesOfMoves, _ := splitList(text.OrEmpty(values[listName("follower")].Value))
		for _, entry := range entriesOfMoves {
			number, _, _ := strings.Cut(entry, ":")
			if n, err := strconv.ParseInt(number, 10, 32); err == nil {
				ids = append(ids, plan.ID{Topic: topic, Partition: int32(n)})
			}
		}
	}
	return ids, err
}
