package relays

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/config/targettopic"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// Presence says what exists in the cluster under the name of the relay topic to create.
type Presence int

// The kinds of Presence. An existing relay topic is no error, so that a creation can be repeated.
const (
	Missing Presence = iota
	Exists
	Lost // the topic exists, but a restore from a backup has lost its settings; the creation sets them again
)

// Creation has the steps that create a relay topic. The brokers have validated them.
type Creation struct {
	*Topic
	Presence Presence
	// NewTopics are the topics to create. If the relay topic is missing, it comes last, because it needs the others.
	NewTopics []newtopic.Planned
	Warnings  []string
}

// PlanCreation plans to create the relay topic t and its targets, unless they exist. It changes nothing. The error wraps
// kerr.TopicAlreadyExists if a topic of that name exists and differs from t.
func PlanCreation(ctx context.Context, client *kgo.Client, t *Topic) (*Creation, error) {
	presence, err := presenceOf(ctx, client, t.Name)
	if err != nil {
		return nil, err
	}
	model := targettopic.Topic{Overrides: t.Config} // the relay topic's replicas and settings, which new targets must match
	if presence != Missing {
		model, err = t.modelFromExisting(ctx, client, presence)
		if err != nil {
			return nil, err
		}
	}
	named := NamedTopics(t.Settings)
	topics, err := missingTargets(ctx, client, named, model, t.Size)
	if err != nil {
		return nil, err
	}
	if presence == Missing {
		topics = append(topics, newtopic.Topic{Name: t.Name, Kind: newtopic.Relay, Size: t.Size, Settings: t.Config})
	}
	c := &Creation{Topic: t, Presence: presence}
	c.NewTopics, err = newtopic.Validate(ctx, client, topics...)
	if err != nil {
		return nil, err
	}
	c.Warnings = slices.Concat(newtopic.Warnings(c.NewTopics), fetchSafetyWarnings(ctx, client, t.Name, named, c.NewTopics))
	if presence != Exists { // an existing topic can have more routes than t, so these warnings could be wrong
		c.Warnings = append(c.Warnings, RouteWarnings(t.Name, t.Settings)...)
	}
	return c, nil
}

// missingTargets returns a topic to create for each name that does not exist. Each is as durable as model, the relay topic.
func missingTargets(
	ctx context.Context, client *kgo.Client, names []string, model targettopic.Topic, size newtopic.Size,
) (topics []newtopic.Topic, err error) {
	missing, err := newtopic.Missing(ctx, client, names)
	for _, name := range missing {
		topics = append(topics, newtopic.AsSafeAs(name, model, size))
	}
	return topics, err
}

// presenceOf looks up what exists under a name. It returns an error if that is an ordinary topic.
func presenceOf(ctx context.Context, client *kgo.Client, name string) (Presence, error) {
	_, err := admin.FindRelay(ctx, client, name)
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return Missing, nil
	case errors.Is(err, admin.ErrLostRelay):
		return Lost, nil
	case errors.Is(err, admin.ErrNotRelay):
		return Missing, errExists("topic %s exists already, and is not a relay topic; choose another name", name)
	}
	return Exists, err
}

func errExists(format string, args ...any) error {
	return &explain.Error{Text: fmt.Sprintf(format, args...), Err: kerr.TopicAlreadyExists}
}

// modelFromExisting returns the number of replicas and the settings that the existing relay topic will have, as the model for new
// targets. It fails if that topic differs from the requested one, t.
func (t *Topic) modelFromExisting(ctx context.Context, client *kgo.Client, presence Presence) (model targettopic.Topic, err error) {
	const differs = "relay topic %s exists already, but "
	// Read the partitions and replicas of the existing topic.
	size, err := newtopic.DefaultSize.Like(ctx, client, t.Name)
	if err != nil {
		return model, err
	}
	if t.Size.Partitions > 0 && size.Partitions != t.Size.Partitions {
		return model, errExists(differs+"with %s", t.Name, text.Count(int(size.Partitions), "partition"))
	}
	if t.Size.Replicas > 0 && size.Replicas != t.Size.Replicas {
		return model, errExists(differs+"with %s", t.Name, text.Count(int(size.Replicas), "replica"))
	}
	resource := admin.TopicResource(t.Name)
	present, err := resource.Describe(ctx, client)
	if err != nil {
		return model, err
	}
	for _, name := range slices.Sorted(maps.Keys(t.Config)) {
		has := strings.TrimSpace(present.Text(name))
		wanted := strings.TrimSpace(t.Config[name])
		if presence == Exists && has != wanted { // the settings of a Lost topic may differ, because Execute sets them again
			return model, errExists(differs+"its %s is %q and not %q; change it with gracchus relay route or gracchus config alter",
				t.Name, name, has, wanted)
		}
	}
	model = targettopic.Topic{Replicas: int(size.Replicas), Overrides: present.Own(resource)}
	maps.Copy(model.Overrides, t.Config)
	return model, nil
}

// IsWithin reports whether an earlier plan for the same Topic, which the user has seen, covers everything that this plan does.
func (c *Creation) IsWithin(shown *Creation) bool {
	return c.Presence == shown.Presence && newtopic.AreAmong(c.NewTopics, shown.NewTopics)
}

// Execute carries out the plan. After a failure, a new plan for the same Topic does the rest.
func (c *Creation) Execute(ctx context.Context, client *kgo.Client, report newtopic.Report) error {
	targets := slices.DeleteFunc(slices.Clone(c.NewTopics), func(t newtopic.Planned) bool { return t.Kind == newtopic.Relay })
	if err := newtopic.CreateAll(ctx, client, targets, report); err != nil {
		return err
	}
	switch c.Presence {
	case Missing:
		return newtopic.CreateAll(ctx, client, c.NewTopics[len(targets):], report) // the relay topic, which comes last
	case Exists:
		report(fmt.Sprintf("relay topic %s exists already", c.Name))
	case Lost:
		var set []admin.Property
		for name, value := range c.Config {
			set = append(set, admin.Property{Name: name, Value: value})
		}
		if err := admin.TopicResource(c.Name).Alter(ctx, client, set, nil); err != nil {
			return err
		}
		report(fmt.Sprintf("relay topic %s has its settings again; it goes on after gracchus restore --confirm %[1]s", c.Name))
	}
	return nil
}
