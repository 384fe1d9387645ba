package newtopic

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/config/targettopic"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file plans additional topics that a command has to create, such as the targets of a relay topic, or a dead letter topic. The
// "safety" of a topic is how durable it is: its replication factor and its durability settings. A targettopic.Topic holds both.

// SpecialTopicError says that a topic cannot get dead letters or forwarded records, because it is an internal topic or itself a
// relay topic.
type SpecialTopicError struct {
	Name     string
	Internal bool
}

func (e *SpecialTopicError) Error() string {
	if e.Internal {
		return fmt.Sprintf("topic %s is internal, and cannot get copies", e.Name)
	}
	return fmt.Sprintf("topic %s is a relay topic, and cannot get copies: relay topics do not form chains", e.Name)
}

// Missing returns those of the topics that do not exist, sorted. It fails with a [SpecialTopicError] if one of the names is that of
// an internal topic or a relay topic.
func Missing(ctx context.Context, client *kgo.Client, names []string) (missing []string, err error) {
	q, err := admin.NewTopicQuery(ctx, client, names...)
	if err != nil {
		return nil, err
	}
	for _, t := range q.Metadata.Topics {
		name := text.OrEmpty(t.Topic)
		switch {
		case t.IsInternal || protocol.IsOwnTopic(name): // IsOwnTopic also knows the internal topics that do not exist yet
			return nil, &SpecialTopicError{Name: name, Internal: true}
		case t.ErrorCode == kerr.UnknownTopicOrPartition.Code:
			missing = append(missing, name)
		case t.ErrorCode != 0 && len(t.Partitions) == 0:
			const noMessage = "" // a Metadata response has no error messages
			return nil, explain.For(kerr.ErrorForCode(t.ErrorCode), noMessage, "topic %s", name)
		}
	}
	// A relay topic is recognized by its settings. If they cannot be read, go on: the brokers will refuse a relay topic as a target.
	if relays, _ := admin.RelaySettings(ctx, q); len(relays) > 0 {
		return nil, &SpecialTopicError{Name: relays[0].Name}
	}
	slices.Sort(missing)
	return missing, nil
}

// Planned is a topic that the brokers have agreed to create. The embedded Topic is what was requested. Partitions and Safety add
// the defaults from the response, which leaves out what the user is not allowed to see.
type Planned struct {
	Topic
	Partitions int // 0 if the number is not known
	Safety     targettopic.Topic
}

// Validate asks the brokers whether they would create the topics. They accept a relay topic whose targets do not exist yet, if
// these come earlier in the list.
func Validate(ctx context.Context, client *kgo.Client, topics ...Topic) ([]Planned, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	req := newRequest(ctx)
	req.ValidateOnly = true
	for _, t := range topics {
		req.Topics = append(req.Topics, t.entry())
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	results := map[string]kmsg.CreateTopicsResponseTopic{}
	for _, r := range resp.Topics {
		results[r.Topic] = r
	}
	var planned []Planned
	for _, t := range topics { // return the first error, because the later ones may be its consequences
		if err := t.creationError(results[t.Name]); err != nil {
			return nil, err
		}
		planned = append(planned, newPlanned(t, results[t.Name]))
	}
	return planned, nil
}

// creationError returns the error that the brokers have reported for t.
//
// TopicAlreadyExists normally counts as a success: the function Missing can list a topic that was just created, because the broker
// that it asked may not have known the topic yet. But for a relay topic it is an error, as the existing topic may be an ordinary one.
func (t Topic) creationError(r kmsg.CreateTopicsResponseTopic) error {
	err := explain.Code(r.ErrorCode, r.ErrorMessage, "topic %s", t.Name)
	if errors.Is(err, kerr.TopicAlreadyExists) && t.Kind != Relay {
		return nil
	}
	return err
}

// newPlanned combines the requested topic t with the defaults in the response r. Both have -1 or 0 for a number that they
// do not give, so max picks the one that is known.
func newPlanned(t Topic, r kmsg.CreateTopicsResponseTopic) Planned {
	settings := map[string]string{}
	for _, c := range r.Configs {
		if slices.Contains(targettopic.Names(), c.Name) {
			settings[c.Name] = text.OrEmpty(c.Value)
		}
	}
	maps.Copy(settings, t.Settings)
	return Planned{
		Topic:      t,
		Partitions: int(max(r.NumPartitions, t.Size.Partitions, 0)),
		Safety:     targettopic.Topic{Replicas: int(max(r.ReplicationFactor, t.Size.Replicas, 0)), Settings: settings, Overrides: t.Settings},
	}
}

// AreAmong reports whether each of the topics is also, by name, in the list of an earlier plan. Callers use it so as to create no
// topic that the user has not seen in that plan.
func AreAmong(topics, earlier []Planned) bool {
	for _, t := range topics {
		if !slices.ContainsFunc(earlier, func(e Planned) bool { return e.Name == t.Name }) {
			return false
		}
	}
	return true
}

// Warnings returns the warnings about new topics.
func Warnings(topics []Planned) (warnings []string) {
	var noDefaults admin.TopicDefaults // t.Safety already includes the brokers' defaults
	for _, t := range topics {
		warnings = append(warnings, noDefaults.CreationWarnings(t.Name, t.Safety.Replicas, t.Safety.Settings)...)
	}
	return warnings
}

// Safety returns the replicas and durability settings that the named topics will have once the planned topics are created.
func Safety(ctx context.Context, client *kgo.Client, names []string, planned []Planned) (map[string]targettopic.Topic, error) {
	all := map[string]targettopic.Topic{}
	for _, t := range planned {
		all[t.Name] = t.Safety
	}
	var existing []string
	for _, name := range names {
		if _, isNew := all[name]; !isNew {
			existing = append(existing, name)
		}
	}
	found, _, err := admin.DescribeDurability(ctx, client, lists.Distinct(existing))
	maps.Copy(all, found)
	return all, err
}
