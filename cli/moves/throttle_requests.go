package moves

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/lists"
)

// readReplicaLists returns the lists of throttled replicas of topics.
func (t Throttle) readReplicaLists(ctx context.Context, topics []string) (map[string]configs, error) {
	return t.cluster.describe(ctx, t.cluster.Client, topicConfig, topics, listName(sides[0]), listName(sides[1]))
}

// readRates returns the rates that are set for this one broker, by the name of the setting.
func (t Throttle) readRates(ctx context.Context, id int32) (map[string]string, error) {
	name := strconv.Itoa(int(id))
	found, err := t.cluster.describe(ctx, t.cluster.broker(id), brokerConfig, []string{name}, rateName(sides[0]), rateName(sides[1]))
	if err != nil {
		return nil, err
	}
	rates := map[string]string{}
	for _, value := range found[name] {
		if value.Source != kmsg.ConfigSourceDynamicBrokerConfig {
			continue
		}
		if value.Value == nil { // a broker reports no value for a setting that it treats as sensitive
			return nil, fmt.Errorf("broker %d hides its %s, so it could not be restored: delete it, or use --throttle off", id, value.Name)
		}
		rates[value.Name] = strings.TrimSpace(*value.Value)
	}
	return rates, nil
}

// setRates changes the rates of brokers, and waits until the brokers show them. Without the wait, the next move could read an
// outdated rate and save it as the operator's.
func (t Throttle) setRates(ctx context.Context, changes map[string]edits) error {
	if err := t.cluster.alter(ctx, brokerConfig, changes); err != nil {
		return err
	}
	return t.cluster.awaitBrokers(ctx, func(id int32) error {
		wanted := changes[strconv.Itoa(int(id))]
		if len(wanted) == 0 {
			return nil
		}
		currentRates, err := t.readRates(ctx, id)
		if err != nil {
			return err
		}
		for name, value := range wanted {
			if currentRates[name] != value {
				return errNotApplied
			}
		}
		return nil
	})
}

// readNotes returns the notes that a broker knows.
func (t Throttle) readNotes(ctx context.Context, from kmsg.Requestor) (all notes, err error) {
	found, err := t.cluster.describe(ctx, from, brokerConfig, []string{allBrokers})
	for name := range found[allBrokers] {
		if n, ok := parseNote(name); ok {
			all = append(all, n)
		}
	}
	return all, err
}

func (t Throttle) writeNotes(ctx context.Context, added notes) error {
	return t.cluster.setSharedProperties(ctx, lists.Map(added, note.name), "true") // any text would do: a note's content is in its name
}

func (t Throttle) deleteNotes(ctx context.Context, obsolete notes) error {
	return t.cluster.setSharedProperties(ctx, lists.Map(obsolete, note.name), "")
}
