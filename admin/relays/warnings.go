package relays

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/config/targettopic"
	"github.com/gracchus-mq/gracchus/internal/lists"
)

// This file warns of settings of a relay topic that are valid, but probably unwanted. A record that matches no route goes to
// the alternate topic or, without one, to the failed topic. A condition joins terms with & and |. A term is a pattern of words
// between dots, such as orders.*.eu, and NAME:PATTERN applies the pattern to a header.

// RouteWarnings warns if a relay topic with these settings forwards no record, or if a condition looks like a mistake.
func RouteWarnings(name string, settings *relayconfig.Settings) (warnings []string) {
	if len(settings.Routes) == 0 && settings.AlternateTopic == "" {
		return []string{fmt.Sprintf("relay topic %s has no route, so all its records go to %s", name, settings.FailedTopic)}
	}
	for _, route := range settings.Routes {
		if mistake := likelyMistake(route.Condition.String()); mistake != "" {
			warnings = append(warnings, fmt.Sprintf("the route from %s to %s may not match what you mean: %s", name, route.Target, mistake))
		}
	}
	return warnings
}

// likelyMistake looks in a valid condition for a word that is matched literally, although it looks like a wildcard or a list. It
// returns an explanation for the user, or "" if there is no such word.
func likelyMistake(condition string) string {
	terms := strings.FieldsFunc(condition, func(r rune) bool { return r == '|' || r == '&' })
	for _, term := range terms {
		for word := range strings.FieldsFuncSeq(strings.TrimSpace(term), func(r rune) bool { return r == '.' || r == ':' }) {
			switch {
			case strings.ContainsAny(word, ", ="):
				return fmt.Sprintf("%.100q is one word; give each target its own route, join terms with & or |, "+
					"and write a header as NAME:PATTERN", word)
			case len(word) > 1 && strings.ContainsAny(word, "*#"):
				return fmt.Sprintf("%.100q has no wildcard; * and # stand only for whole words, between dots", word)
			}
		}
	}
	return ""
}

// SafetyWarnings warns of the targets that accept only smaller records than the relay topic, or are less durable. name is the
// relay topic. safety has the replication factor and the settings of each of these topics.
func SafetyWarnings(name string, targets []string, safety map[string]targettopic.Topic) []string {
	relay := diagnose.RelayTopic{Name: name}
	for _, target := range targets {
		if lacks := targettopic.Lacks(safety[name], safety[target]); len(lacks) > 0 {
			relay.Weak = append(relay.Weak, diagnose.WeakTopic{Name: target, Lacks: lacks})
		}
	}
	return diagnose.Sentences(diagnose.WeakTopics(&relay))
}

// fetchSafetyWarnings asks the brokers for the topics' settings, and returns their [SafetyWarnings]. planned has the topics that
// are yet to be created. It waits only a few seconds and ignores errors: "gracchus doctor" makes the same check later.
func fetchSafetyWarnings(ctx context.Context, client *kgo.Client, name string, targets []string, planned []newtopic.Planned) []string {
	if len(targets) == 0 {
		return nil
	}
	ctx, cancel := admin.WarningContext(ctx)
	defer cancel()
	safety, _ := newtopic.Safety(ctx, client, append([]string{name}, targets...), planned)
	return SafetyWarnings(name, targets, safety)
}

// ChangeWarnings warns about a change of a relay topic's settings, in addition to [admin.ConfigChange.Review]. It sends requests
// only if the change names a target topic. The parameter present has the topic's settings before the change.
func ChangeWarnings(ctx context.Context, client *kgo.Client, change admin.ConfigChange, present admin.ConfigValues) []string {
	settings, err := settingsAfter(change, present)
	if err != nil {
		return nil // the brokers will refuse the invalid settings, so no warning is needed
	}
	if settings == nil { // it is no relay topic
		return nil
	}
	return changeWarnings(ctx, client, change, settings, nil)
}

// changeWarnings returns the safety warnings for the targets that a change sets, and the warnings for all routes. The
// parameter after has the relay topic's new settings.
func changeWarnings(
	ctx context.Context, client *kgo.Client, change admin.ConfigChange, after *relayconfig.Settings, planned []newtopic.Planned,
) []string {
	name := change.Resource.Name
	return slices.Concat(fetchSafetyWarnings(ctx, client, name, TargetsIn(change.Set, after), planned), RouteWarnings(name, after))
}

// TargetsIn returns the topics that are named by the changed properties, sorted. settings has all settings of the relay topic.
func TargetsIn(changed []admin.Property, settings *relayconfig.Settings) []string {
	var targets []string
	named := settings.NamedTopics()
	for _, p := range changed {
		if target := named[p.Name]; target != "" {
			targets = append(targets, target)
		}
	}
	return lists.Distinct(targets)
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
