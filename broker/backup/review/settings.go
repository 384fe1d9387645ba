package review

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// settingsPresence says which relay topics and queues have settings now. The review does not show that, because the operator
// changes settings with ordinary requests, which do not update the review.
type settingsPresence struct {
	relays map[string]bool // for each relay topic whose settings the backup lacks (RelayLost), whether it has them again
	queues map[string]bool // the groups that have settings; the key is queueName(group), which cuts a long name to fit a znode
}

func (p settingsPresence) equal(other settingsPresence) bool {
	return maps.Equal(p.relays, other.relays) && maps.Equal(p.queues, other.queues)
}

// readSettingsPresence reads from ZooKeeper which settings are present. It reads nothing if no topic is marked RelayLost and no queue
// waits for a confirmation. The watch w, which may be nil, fires when a group gets or loses its settings.
func readSettingsPresence(ctx context.Context, zk *session.Client, topics map[string]Topic, w *session.Watch) (settingsPresence, error) {
	p := settingsPresence{relays: map[string]bool{}, queues: map[string]bool{}}
	configs := zkmeta.New(zk).Configs
	var lost []string
	var entities []zkmeta.ConfigEntity
	queuesWait := false
	for name, t := range topics {
		if t.Relay == RelayLost {
			lost = append(lost, name)
			entities = append(entities, zkmeta.TopicConfig(name))
		}
		queuesWait = queuesWait || t.QueuesWait
	}
	if len(lost) > 0 {
		entries, err := configs.GetAll(ctx, entities)
		if err != nil {
			return p, fmt.Errorf("read the configurations of relay topics: %w", err)
		}
		for i, e := range entries {
			p.relays[lost[i]] = e.Err == nil && relayconfig.Enabled(e.Values)
		}
	}
	if !queuesWait {
		return p, nil
	}
	groups, err := configs.Groups(ctx, w)
	for _, group := range groups {
		p.queues[queueName(group)] = true
	}
	return p, err
}

// queuesWithoutSettings returns the queues of a topic that wait for a confirmation and have no settings now, sorted.
func (s *State) queuesWithoutSettings(topic string) []string {
	t := s.Topics[topic]
	if !t.QueuesWait {
		return nil
	}
	hasSettingsNow := func(name string) bool { return s.hasSettings.queues[name] }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t.Queues)), hasSettingsNow)
}
