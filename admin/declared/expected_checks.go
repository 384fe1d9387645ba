package declared

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// Brokers learn of changes with a delay. The checks in this file find out whether one broker has caught up.

// partitionsCheck looks for the new partitions of topics, and for their leaders. Like each check, it has a function Lacks, which
// returns a change that the broker does not show yet, or "". Entries estimates the size of the response.
func partitionsCheck(topics []TopicChange) admin.BrokerCheck {
	var names []string
	entries := 0
	for _, t := range topics {
		names = append(names, t.Name)
		entries += t.Partitions
	}
	return admin.BrokerCheck{
		Entries: entries,
		Lacks: func(ctx context.Context, broker kmsg.Requestor) (string, error) {
			metadata, err := admin.Metadata(ctx, broker, names...)
			if err != nil {
				return "", err
			}
			shown := map[string]kmsg.MetadataResponseTopic{}
			for _, t := range metadata.Topics {
				shown[text.OrEmpty(t.Topic)] = t
			}
			for _, want := range topics {
				if lacking, err := lacksPartitions(shown[want.Name], want); lacking != "" || err != nil {
					return lacking, err
				}
			}
			return "", nil
		},
	}
}

// lacksPartitions returns what a broker's metadata of one topic does not show yet, or "".
func lacksPartitions(t kmsg.MetadataResponseTopic, want TopicChange) (string, error) {
	switch {
	case t.ErrorCode == kerr.TopicAuthorizationFailed.Code:
		return "", explain.Code(t.ErrorCode, nil, "topic %s", want.Name)
	case len(t.Partitions) == 0:
		return "topic " + want.Name, nil
	case len(t.Partitions) < want.Partitions:
		return "the new partitions of topic " + want.Name, nil
	}
	for _, p := range t.Partitions {
		isNew := int(p.Partition) >= want.PartitionsBefore
		if isNew && p.Leader < 0 {
			return fmt.Sprintf("a leader of partition %d of topic %s", p.Partition, want.Name), nil
		}
	}
	return "", nil
}

// settingsCheck looks for the new settings of topics or groups. It ignores those that a broker of another release does not know.
func settingsCheck(kind kmsg.ConfigResourceType, changes map[string]Settings) admin.BrokerCheck {
	const valuesPerResource = 40 // about how many settings a broker reports for a topic or group
	var names []string
	for name := range sorted(changes) {
		names = append(names, name)
	}
	return admin.BrokerCheck{
		Entries: valuesPerResource * len(names),
		Lacks: func(ctx context.Context, broker kmsg.Requestor) (string, error) {
			all, err := admin.DescribeConfigs(ctx, broker, kind, names)
			if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) { // an unknown topic is reported as lacking below
				return "", err
			}
			for _, name := range names {
				resource := admin.Resource{Type: kind, Name: name}
				if all[name] == nil {
					return resource.String(), nil
				}
				for _, s := range changes[name] {
					v, known := all[name][s.Name]
					if known && !v.IsSensitive && !s.isShownBy(v) { // a broker hides sensitive values
						return fmt.Sprintf("the change of %s of %s", s.Name, resource), nil
					}
				}
			}
			return "", nil
		},
	}
}

// isShownBy reports whether a broker's value v reflects the change. s.After is nil for a deletion. isOwn reports whether the value
// is set for the topic or group itself, and is no default.
func (s SettingChange) isShownBy(v admin.ConfigValue) bool {
	if s.After == nil {
		return !isOwn(v)
	}
	return isOwn(v) && hasValue(v, *s.After)
}

func quotasCheck(changes []QuotaChange) admin.BrokerCheck {
	return admin.BrokerCheck{Entries: len(changes), Lacks: func(ctx context.Context, broker kmsg.Requestor) (string, error) {
		all, err := admin.FindQuotas(ctx, broker)
		if err != nil {
			return "", err
		}
		present := map[string]map[string]float64{}
		for _, q := range all {
			present[q.Entity.String()] = q.Values
		}
		for _, c := range changes {
			for _, s := range c.Settings {
				value, isSet := present[c.Entity.String()][s.Name]
				var isShown bool
				if s.After == nil {
					isShown = !isSet
				} else {
					isShown = isSet && admin.FormatQuota(value) == *s.After
				}
				if !isShown {
					return fmt.Sprintf("the change of %s of %s", s.Name, c.Entity), nil
				}
			}
		}
		return "", nil
	}}
}
