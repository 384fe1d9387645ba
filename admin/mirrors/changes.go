package mirrors

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// A mirror is defined by settings in the dynamic configuration for all brokers, and each of its topics has settings that name
// the mirror and the topic's state. This file changes both kinds.

// topicsPerRequest limits how long one request takes, because a broker writes the settings of one topic after the other.
const topicsPerRequest = 200

// Store changes the settings of a mirror. It sets those in next, and removes those that only old has. A mirror without any
// settings is deleted.
func Store(ctx context.Context, client *kgo.Client, name string, old, next map[string]string) error {
	var set []admin.Property
	var remove []string
	for key, value := range next {
		set = append(set, admin.Property{Name: mirrorconfig.Setting(name, key), Value: value})
	}
	for key := range old {
		if _, kept := next[key]; !kept {
			remove = append(remove, mirrorconfig.Setting(name, key))
		}
	}
	return alterMirrors(ctx, client, set, remove)
}

// alterMirrors sets and removes settings and notes of mirrors, all at once.
func alterMirrors(ctx context.Context, client *kgo.Client, set []admin.Property, remove []string) error {
	allBrokers := admin.Resource{Type: kmsg.ConfigResourceTypeBroker}
	return allBrokers.Alter(ctx, toController{client}, set, remove)
}

func removeMirrorSetting(ctx context.Context, client *kgo.Client, mirror, key string) error {
	return Store(ctx, client, mirror, map[string]string{key: ""}, nil)
}

// Delete deletes a mirror whose topics are all promoted. The topics lose the mirror's name. They keep the state "promoted", as a
// sign that their topic ids came from the source.
func Delete(ctx context.Context, client *kgo.Client, m *Mirror) error {
	if err := alterTopics(ctx, client, m.Names(), deletionOf(mirrorconfig.TopicMirror)); err != nil {
		return err
	}
	return Store(ctx, client, m.Name, m.Settings, nil)
}

type settingChange = kmsg.IncrementalAlterConfigsRequestResourceConfig

// setting returns the change of a topic's setting. An empty value deletes it.
func setting(name, value string) settingChange {
	if value == "" {
		return deletionOf(name)
	}
	return settingChange{Name: name, Value: &value}
}

func deletionOf(name string) settingChange {
	return settingChange{Op: kmsg.IncrementalAlterConfigOpDelete, Name: name}
}

func toState(state mirrorconfig.State) settingChange {
	return setting(mirrorconfig.TopicState, string(state))
}

// alterTopics applies the same changes to the settings of each topic.
func alterTopics(ctx context.Context, client *kgo.Client, topics []string, changes ...settingChange) error {
	return sendChanges(ctx, client, topics, false, changes...)
}

// validateTopics returns an error if alterTopics would be refused. It changes nothing.
func validateTopics(ctx context.Context, client *kgo.Client, topics []string, changes ...settingChange) error {
	return sendChanges(ctx, client, topics, true, changes...)
}

// sendChanges sends the changes of topics to the controller, because another broker may not support mirrors.
func sendChanges(ctx context.Context, client *kgo.Client, topics []string, validateOnly bool, changes ...settingChange) error {
	for some := range slices.Chunk(topics, topicsPerRequest) {
		req := kmsg.IncrementalAlterConfigsRequest{ValidateOnly: validateOnly}
		for _, topic := range some {
			req.Resources = append(req.Resources, kmsg.IncrementalAlterConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic,
				ResourceName: topic,
				Configs:      changes,
			})
		}
		resp, err := req.RequestWith(ctx, toController{client})
		if err != nil {
			return err
		}
		for _, r := range resp.Resources {
			if err := explain.Code(r.ErrorCode, r.ErrorMessage, "topic %s", r.ResourceName); err != nil {
				return err
			}
		}
	}
	return nil
}

// alterAllOrNone is like alterTopics, but it changes nothing unless the controller has first validated the changes of all
// topics.
func alterAllOrNone(ctx context.Context, client *kgo.Client, topics []string, changes ...settingChange) error {
	if err := validateTopics(ctx, client, topics, changes...); err != nil {
		return err
	}
	return alterTopics(ctx, client, topics, changes...)
}

// toController sends all requests to the controller.
type toController struct{ client *kgo.Client }

func (c toController) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	metadata, err := admin.Brokers(ctx, c.client)
	if err != nil {
		return nil, err
	}
	if metadata.ControllerID < 0 {
		return nil, errNoController
	}
	return c.client.Broker(int(metadata.ControllerID)).Request(ctx, req)
}
