package relays

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/config/copytopic"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
)

// RouteWarnings warns if a relay topic with these settings passes no record on.
func RouteWarnings(name string, settings *relayconfig.Settings) []string {
	if len(settings.Routes) > 0 || settings.AlternateTopic != "" {
		return nil
	}
	return []string{fmt.Sprintf("relay topic %s has no route, so all its records go to %s", name, settings.FailedTopic)}
}

// SafetyWarnings warns of those of the targets that do not take or keep all that a relay topic accepts.
func SafetyWarnings(name string, targets []string, safety map[string]copytopic.Topic) []string {
	relay := diagnose.RelayTopic{Name: name}
	for _, target := range targets {
		if lacks := copytopic.Lacks(safety[name], safety[target]); len(lacks) > 0 {
			relay.Weak = append(relay.Weak, diagnose.WeakTopic{Name: target, Lacks: lacks})
		}
	}
	return diagnose.Sentences(diagnose.WeakTopics(&relay))
}

// askSafetyWarnings is like [SafetyWarnings], as far as the brokers respond within a few seconds. doctor makes the same check.
func askSafetyWarnings(ctx context.Context, client *kgo.Client, name string, targets []string, planned []newtopic.Planned) []string {
	if len(targets) == 0 {
		return nil
	}
	ctx, cancel := admin.WarningContext(ctx)
	defer cancel()
	safety, _ := newtopic.Safety(ctx, client, append([]string{name}, targets...), planned)
	return SafetyWarnings(name, targets, safety)
}

// ChangeWarnings returns the warnings about a change of single settings of a topic, besides those of [admin.ConfigChange.Review].
// present has the topic's values. It sends requests only if the change names a target of a relay topic.
func ChangeWarnings(ctx context.Context, client *kgo.Client, change admin.ConfigChange, present admin.ConfigValues) []string {
	settings, err := settingsAfter(change, present)
	if err != nil || settings == nil {
		return nil // the brokers refuse what is not valid
	}
	return changeWarnings(ctx, client, change, settings, nil)
}

func changeWarnings(
	ctx context.Context, client *kgo.Client, change admin.ConfigChange, after *relayconfig.Settings, planned []newtopic.Planned,
) []string {
	name := change.Resource.Name
	return slices.Concat(askSafetyWarnings(ctx, client, name, TargetsIn(change.Set, after), planned), RouteWarnings(name, after))
}

// TargetsIn returns the topics that some settings of a relay topic name, sorted. settings has all of them.
func TargetsIn(some []admin.Property, settings *relayconfig.Settings) []string {
	var targets []string
	named := settings.NamedTopics()
	for _, p := range some {
		if target := named[p.Name]; target != "" {
			targets = append(targets, target)
		}
	}
	slices.Sort(targets)
	return slices.Compact(targets)
}

// settingsAfter returns the relay settings of a topic after a change. They are nil if it is no relay topic.
func settingsAfter(change admin.ConfigChange, present admin.ConfigValues) (*relayconfig.Settings, error) {
	after := present.Own(change.Resource)
	for _, p := range change.Set {
		after[p.Name] = p.Value
	}
	for _, name := range change.Remove {
		delete(after, name)
	}
	if change.Resource.Type != kmsg.ConfigResourceTypeTopic || !relayconfig.Enabled(after) {
		return nil, nil
	}
	return relayconfig.Parse(after)
}
