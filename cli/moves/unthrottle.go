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

// Unthrottle restores the throttles that the operator had set before the moves. A broker's rate can be changed only while the
// broker runs, so Unthrottle returns the stopped brokers, which keep the rate of the moves until a later call.
func (c Cluster) Unthrottle(ctx context.Context) (stillThrottled []int32, err error) {
	err = c.retry(ctx, func() error {
		s, err := c.metadata(ctx, c.Client)
		if err != nil {
			return err
		}
		storedNotes, err := c.readNotes(ctx, c.Client)
		if err != nil {
			stillThrottled = []int32{} // drops the result of an earlier attempt
			return err
		}
		stillThrottled = lists.Without(storedNotes.brokers(), s.ids()) // s lists only the running brokers
		if len(storedNotes) == 0 {
			return nil // Throttle writes its notes first, so no list has been changed either
		}
		currentLists, err := c.readReplicaLists(ctx, s.Topics())
		if err != nil {
			return err
		}
		change := planRestore(s, currentLists, storedNotes)
		if err := c.setListsAndRates(ctx, change); err != nil {
			return err
		}
		return c.deleteNotes(ctx, change.notes)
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

// UnthrottleIfIdle is Unthrottle for a caller whose moves have ended. If another command has started moves meanwhile, the throttle
// stays for those moves.
func (c Cluster) UnthrottleIfIdle(ctx context.Context) (stillThrottled []int32, otherMovesRun bool, err error) {
	if brokers, err := c.Throttled(ctx); err == nil && len(brokers) == 0 {
		return []int32{}, false, nil // nothing is throttled, so the lock is not needed
	}
	err = c.WithLock(ctx, func() error {
		err := c.retry(ctx, func() error {
			running, err := c.RunningMoves(ctx)
			otherMovesRun = len(running) > 0
			return err
		})
		stillThrottled = []int32{}
		if err == nil && !otherMovesRun {
			stillThrottled, err = c.Unthrottle(ctx)
		}
		return err
	})
	return stillThrottled, otherMovesRun, err
}

// Throttled returns the brokers that have the throttle of a move.
func (c Cluster) Throttled(ctx context.Context) ([]int32, error) {
	storedNotes, err := c.readNotes(ctx, c.Client)
	return storedNotes.brokers(), err
}

// throttledPartitions returns the partitions that moves have added to the throttled lists of topics. These moves may have ended.
func (c Cluster) throttledPartitions(ctx context.Context, s *State) (ids []plan.ID, err error) {
	brokers, err := c.Throttled(ctx)
	if err != nil {
		return nil, err
	}
	if len(brokers) == 0 { // no move is throttled
		return nil, nil
	}
	currentLists, err := c.readReplicaLists(ctx, s.Topics())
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
