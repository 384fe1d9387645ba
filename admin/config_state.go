package admin

import (
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// ConfigState has the present settings of a resource. [ConfigChange.Review] compares a change with them, to warn the user before
// the change is made. Brokers can have different defaults. A change that may delete records is therefore compared with the
// settings on each broker that has a replica.
type ConfigState struct {
	Values     ConfigValues    // the values in force, each with its default, as one broker shows them
	Err        error           // says why there are no values
	Replicas   int             // of a topic; 0 if that is not known
	OnReplicas ReplicaSettings // of a topic or of all brokers; needed only if [ConfigChange.CouldDeleteRecords]
	Rules      RuleFacts       // only for a change of the rules for topics
}

// State reads what the review of a change needs. If it fails, the returned state carries the error too, and can still be
// reviewed.
func (c ConfigChange) State(ctx context.Context, client *kgo.Client) (ConfigState, error) {
	if c.Resource.Type == kmsg.ConfigResourceTypeTopic {
		states, err := topicStates(ctx, client, []ConfigChange{c})
		if err != nil {
			return ConfigState{Err: err}, err
		}
		return states[c.Resource.Name], nil
	}
	var state ConfigState
	if c.changesRules() {
		state.Rules, state.Err = ReadRuleFacts(ctx, client)
		if state.Err != nil {
			return state, state.Err
		}
	}
	from, err := c.Broker(ctx, client, state)
	if err != nil {
		return ConfigState{Err: err}, err
	}
	found, err := DescribeWithDefaults(ctx, from, c.Resource.Type, []string{c.Resource.Name})
	state.Values = found[c.Resource.Name]
	state.Err = err
	if err == nil && c.Resource.isAllBrokers() && c.CouldDeleteRecords(state.Values) {
		state.OnReplicas, _ = readEachBroker(ctx, client, from) // after an error, the review says that it lacks the present value
	}
	return state, err
}

// StateForWarnings is like [ConfigChange.State], but uses only a part of the time that ctx has left, and returns no error.
func (c ConfigChange) StateForWarnings(ctx context.Context, client *kgo.Client) ConfigState {
	ctx, cancel := WarningContext(ctx)
	defer cancel()
	state, _ := c.State(ctx, client) // the review names the error where it matters
	return state
}

// Broker returns a broker that can read and change the settings of the resource.
func (r Resource) Broker(ctx context.Context, client *kgo.Client) (kmsg.Requestor, error) {
	switch {
	case r.Type == kmsg.ConfigResourceTypeGroupConfig:
		support, err := FindQueueSupport(ctx, client) // not every broker supports the settings of groups
		return support.Broker, err
	case r.isAllBrokers():
		return quickestBroker(ctx, client), nil
	}
	return client, nil
}

// quickestBroker returns the broker or bootstrap server that responds first, or the client if none does. It asks all of them, so
// that an operator can raise max.connections even while some brokers accept no new connections.
func quickestBroker(ctx context.Context, client *kgo.Client) kmsg.Requestor {
	ctx, cancel := context.WithTimeout(ctx, brokerPatience)
	brokers := slices.Concat(client.SeedBrokers(), client.DiscoveredBrokers())
	responded := make(chan *kgo.Broker, len(brokers))
	// Let the slower requests finish in the background. Canceling them would make the client close their connections.
	go func() {
		defer cancel()
		defer close(responded)
		var asking sync.WaitGroup
		for _, b := range brokers {
			asking.Go(func() {
				if _, err := Versions(ctx, b); err == nil {
					responded <- b
				}
			})
		}
		asking.Wait()
	}()
	first, ok := <-responded
	if !ok {
		return client
	}
	return first
}

// TopicLosses reviews those changes of topics that may delete records, and returns the reviews by topic. It reads the settings
// of all topics together, and sends no request if no change can delete records.
func TopicLosses(ctx context.Context, client *kgo.Client, changes []ConfigChange) (map[string]Review, error) {
	var notReadYet ConfigValues // without the present settings, CouldDeleteRecords assumes the worst
	changes = slices.DeleteFunc(slices.Clone(changes), func(c ConfigChange) bool { return !c.CouldDeleteRecords(notReadYet) })
	if len(changes) == 0 {
		return nil, nil
	}
	states, err := topicStates(ctx, client, changes)
	if err != nil {
		return nil, err
	}
	reviews := map[string]Review{}
	for _, c := range changes {
		reviews[c.Resource.Name] = c.Review(states[c.Resource.Name])
	}
	return reviews, nil
}

func topicStates(ctx context.Context, client *kgo.Client, changes []ConfigChange) (map[string]ConfigState, error) {
	var names []string
	for _, c := range changes {
		names = append(names, c.Resource.Name)
	}
	q, err := NewTopicQuery(ctx, client, names...)
	if err != nil {
		return nil, err
	}
	from, err := q.settingsBroker(ctx)
	if err != nil {
		return nil, err
	}
	values, err := DescribeWithDefaults(ctx, from, kmsg.ConfigResourceTypeTopic, names)
	if err != nil {
		return nil, err
	}
	needsReplicaSettings := map[string]bool{}
	for _, c := range changes {
		needsReplicaSettings[c.Resource.Name] = c.CouldDeleteRecords(values[c.Resource.Name])
	}
	onReplicas := q.ReadReplicaSettings(ctx, func(name string) bool { return needsReplicaSettings[name] })
	replicas := map[string]int{}
	for _, t := range q.Metadata.Topics {
		replicas[text.OrEmpty(t.Topic)] = ReplicationFactor(t.Partitions)
	}
	states := map[string]ConfigState{}
	for _, name := range names {
		states[name] = ConfigState{Values: values[name], Replicas: replicas[name], OnReplicas: onReplicas[name]}
	}
	return states, nil
}
