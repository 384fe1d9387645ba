package source

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report"
)

// Settings are the effective settings that a topic or a group has at the source.
type Settings struct {
	Values  map[string]string  // only the settings that the mirror copies
	Relay   bool               // it is a relay topic, whose records the brokers forward to other topics
	State   mirrorconfig.State // set if the topic takes part in a mirror at the source, for example as a copy itself
	Own     bool               // at least one of the Values is set for the group itself, instead of being a default
	Unknown []string           // the group's own settings that this cluster does not know; sorted
	Err     error
}

// Settings returns the settings of each topic.
func (c *Client) Settings(ctx context.Context, topics []string) map[string]Settings {
	const deadLetterSetting = groupconfig.TopicEnable // lets a topic take dead letters
	copiedNames := mirrorconfig.CopiedSettings()
	isCopied := func(name, value string) bool {
		// Kafka 3.9 knows neither of these two settings. They are copied only if they differ from their defaults, so that a topic
		// that does not use them stays compatible with that version.
		switch name {
		case mirrorconfig.RecordLimitSetting:
			return value != mirrorconfig.NoRecordLimit
		case deadLetterSetting:
			return value == "true"
		default:
			return slices.Contains(copiedNames, name)
		}
	}
	// Enable and TopicState are not copied. They are requested only to fill in the fields Relay and State.
	requested := append(copiedNames, relayconfig.Enable, mirrorconfig.TopicState, deadLetterSetting)
	return c.describeSettings(ctx, kmsg.ConfigResourceTypeTopic, topics, requested, isCopied)
}

// QueueSettings returns the settings of each queue.
func (c *Client) QueueSettings(ctx context.Context, queues []string) map[string]Settings {
	return c.describeSettings(ctx, kmsg.ConfigResourceTypeGroupConfig, queues, nil, func(name, _ string) bool {
		return groupconfig.IsSetting(name) && groupconfig.AppliesTo("share", name)
	})
}

// StreamsSettings returns the settings of each streams group.
func (c *Client) StreamsSettings(ctx context.Context, groups []string) map[string]Settings {
	return c.describeSettings(ctx, kmsg.ConfigResourceTypeGroupConfig, groups, nil, func(name, _ string) bool {
		return groupconfig.IsStreamsSetting(name)
	})
}

// CopiesOurACLs reports whether the source has a mirror in the opposite direction, which copies the ACLs of this cluster.
// It returns false if the source's settings cannot be read.
func (c *Client) CopiesOurACLs(ctx context.Context) bool {
	const wholeCluster = "" // mirrors are defined in the default settings of all brokers
	all := c.describeSettings(ctx, kmsg.ConfigResourceTypeBroker, []string{wholeCluster}, nil,
		func(name, _ string) bool { return mirrorconfig.IsClusterSetting(name) })
	mirrors := mirrorconfig.Parse(all[wholeCluster].Values)
	return mirrorconfig.ACLMirror(mirrors, c.OwnID) != ""
}

// describeSettings describes the named settings of some resources, or all settings if names is nil. The Values of a result have only
// those for which isCopied returns true. A result without any value has an Err: the resource's, the request's, or else errNoResult.
func (c *Client) describeSettings(
	ctx context.Context, kind kmsg.ConfigResourceType, resources, names []string, isCopied func(name, value string) bool,
) map[string]Settings {
	described, err := report.Describe(ctx, c.send, kind, resources, names)
	all := make(map[string]Settings, len(resources))
	for _, resource := range resources {
		r := described[resource]
		s := Settings{Values: make(map[string]string, len(r.Configs)), Err: ErrorForCode(r.ErrorCode)}
		for _, v := range r.Configs {
			s.Relay = s.Relay || v.Name == relayconfig.Enable // only relay topics list it
			if v.Name == mirrorconfig.TopicState {
				s.State = mirrorconfig.State(text.OrEmpty(v.Value))
			}
			if v.Value != nil && isCopied(v.Name, *v.Value) {
				s.Values[v.Name] = *v.Value
				s.Own = s.Own || v.Source == kmsg.ConfigSourceGroupConfig
			}
			if v.Source == kmsg.ConfigSourceGroupConfig && !groupconfig.IsSetting(v.Name) {
				s.Unknown = append(s.Unknown, v.Name)
			}
		}
		slices.Sort(s.Unknown)
		if len(s.Values) == 0 && s.Err == nil {
			s.Err = missingResult(err)
		}
		all[resource] = s
	}
	return all
}
