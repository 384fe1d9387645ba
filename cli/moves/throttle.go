package moves

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// The operator may have set throttles too, and gets them back after the moves. So a list keeps the operator's entries. The
// entries of moves follow between two marker entries, which joinList writes and splitList looks for. Any value that must be
// overwritten is first saved in a note, which is stored in the cluster's configuration.

// Throttle sets and removes the throttle of moves.
type Throttle struct{ cluster Cluster }

// Set limits the replication for moves to a rate, in bytes per second for each broker. It can be repeated, also with another
// rate. It saves the values that it replaces before it changes anything. The parameter moves must include every running move of the
// topics concerned, because Set replaces the entries that earlier calls have written for these topics.
func (t Throttle) Set(ctx context.Context, moves []plan.Move, rate int64) error {
	entries := entriesOf(moves)
	if len(entries) == 0 {
		return nil
	}
	transferring := transferringBrokers(moves)
	return t.cluster.retry(ctx, func() error {
		s, err := t.cluster.metadata(ctx, t.cluster.Client)
		if err != nil {
			return err
		}
		change := newThrottleChange()
		if err := t.planLists(ctx, change, entries); err != nil {
			return err
		}
		for _, b := range s.Brokers {
			if !transferring[b.ID] {
				continue
			}
			if err := t.planRate(ctx, change, b.ID, rate); err != nil {
				return err
			}
		}
		if err := t.saveOperatorsValues(ctx, change.notes); err != nil {
			return err
		}
		return t.setListsAndRates(ctx, change)
	})
}

// transferringBrokers returns the brokers that send or receive records for the moves.
func transferringBrokers(moves []plan.Move) map[int32]bool {
	brokers := map[int32]bool{}
	for _, m := range moves {
		if len(m.Added()) == 0 {
			continue
		}
		for _, id := range slices.Concat(m.From, m.To) {
			brokers[id] = true
		}
	}
	return brokers
}

// throttleChange sets or removes a throttle.
type throttleChange struct {
	lists map[string]edits // by topic
	rates map[string]edits // by the id of the broker
	notes notes            // the operator's values that the change overwrites or restores
}

func newThrottleChange() *throttleChange {
	return &throttleChange{lists: map[string]edits{}, rates: map[string]edits{}}
}

// planLists adds the topics' new lists to change. Each has the operator's entries and the given ones, but none of earlier moves.
// entries is by topic, and then in the order of sides.
func (t Throttle) planLists(ctx context.Context, change *throttleChange, entries map[string]*entriesBySide) error {
	currentLists, err := t.readReplicaLists(ctx, slices.Collect(maps.Keys(entries)))
	if err != nil {
		return err
	}
	for topic, values := range currentLists {
		change.lists[topic] = edits{}
		for i, side := range sides {
			operatorsList, _, _ := splitList(text.OrEmpty(values[listName(side)].Value)) // drops the entries of earlier moves
			newList := joinList(operatorsList, entries[topic][i])
			switch {
			case operatorsList == "*":
				// The operator throttles all replicas already.
			case len(newList) > maxList: // too long for the protocol: save the operator's list, and throttle all replicas
				change.notes = append(change.notes, note{kind: "topic", resource: topic, side: side, before: operatorsList})
				change.lists[topic][listName(side)] = "*"
			default:
				change.lists[topic][listName(side)] = newList
			}
		}
	}
	return nil
}

// planRate adds one broker's new rates to change.
func (t Throttle) planRate(ctx context.Context, change *throttleChange, broker int32, rate int64) error {
	currentRates, err := t.readRates(ctx, broker)
	if err != nil {
		return err
	}
	name := strconv.Itoa(int(broker))
	change.rates[name] = edits{}
	for _, side := range sides {
		change.notes = append(change.notes, note{kind: "broker", resource: name, side: side, before: currentRates[rateName(side)]})
		change.rates[name][rateName(side)] = strconv.FormatInt(rate, 10)
	}
	return nil
}

// saveOperatorsValues writes the notes for the settings that have none yet. If a setting has a note, an earlier call has already
// saved the operator's value and overwritten the setting. A new note would save that call's throttle instead.
func (t Throttle) saveOperatorsValues(ctx context.Context, wanted notes) error {
	stored, err := t.readNotes(ctx, t.cluster.Client)
	if err != nil {
		return err
	}
	return t.writeNotes(ctx, wanted.withoutSettingsOf(stored))
}

// setListsAndRates changes the lists before the rates. A broker applies changes in order, so when setRates has seen the new rates
// on a broker, that broker has the lists too.
func (t Throttle) setListsAndRates(ctx context.Context, change *throttleChange) error {
	if err := t.cluster.alter(ctx, topicConfig, change.lists); err != nil {
		return err
	}
	return t.setRates(ctx, change.rates)
}

// ChangeRate throttles the running moves to another rate. 0 removes the throttle.
func (t Throttle) ChangeRate(ctx context.Context, rate int64) error {
	return t.cluster.WithLock(ctx, func() error {
		if rate == 0 {
			_, err := t.Remove(ctx)
			return err
		}
		running, err := t.cluster.RunningMoves(ctx)
		if err != nil {
			return err
		}
		return t.Set(ctx, running, rate)
	})
}
